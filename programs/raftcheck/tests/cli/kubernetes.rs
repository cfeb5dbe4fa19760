//! The job of `specs/scale/kubernetes.yaml`, with processes on this machine in place of its pods.

use raft_testing::{Ports, assert_exit};

use crate::support::{counts, folder_with, raftcheck, start};

const JOB: &str = include_str!("../../../../specs/scale/kubernetes.yaml");

/// The configuration in place of the one in the job, which takes longer.
const CONFIG: &str = "election-3";

/// Returns the words of the command of each pod.
fn command() -> Vec<&'static str> {
    let lines = JOB.lines().map(str::trim).skip_while(|line| *line != "command:").skip(1);
    lines.map_while(|line| line.strip_prefix("- ")).collect()
}

#[test]
#[ignore = "sweep: a large search, several times"]
fn the_pods_of_the_job_explore_together() {
    let names: Vec<&str> = JOB.lines().filter(|line| line.ends_with(".raftcheck:7400")).collect();
    assert!(names.len() > 1 && JOB.contains(&format!("completions: {}\n", names.len())));
    let ports = Ports::reserve();
    let address = |number| format!("127.0.0.1:{}\n", ports.at(number));
    let hosts: String = (0..).take(names.len()).map(address).collect();
    let (folder, _) = folder_with("hosts", &hosts);
    let folder = folder.path();
    let pod = |index: usize| {
        let in_pod = |word: &str| {
            word.replace("$(JOB_COMPLETION_INDEX)", &index.to_string())
                .replace("$(CPUS)", "1")
                .replace("/etc/raftcheck/", "")
                .replace("/checkpoints/", "")
                .replace("figure-8-3", CONFIG)
        };
        let mut words: Vec<String> = command().into_iter().map(in_pod).collect();
        assert!(!words.concat().contains('$'), "{words:?}");
        assert_eq!(words.remove(0), "raftcheck");
        words.push(format!("--json=pod-{index}.json"));
        start(&words.iter().map(String::as_str).collect::<Vec<_>>(), folder)
    };
    let pods: Vec<_> = (0..names.len()).map(pod).collect();
    for pod in pods {
        assert_exit(&pod.wait_with_output().expect("it ends"), 0);
    }
    assert_exit(&raftcheck(&["check", CONFIG, "--network=any", "--json=alone.json"], folder), 0);
    for index in 0..names.len() {
        let report = folder.join(format!("pod-{index}.json"));
        assert_eq!(counts(&report), counts(&folder.join("alone.json")));
    }
}
