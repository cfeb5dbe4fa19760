//! `raftcheck lab --skeleton`: lays the files that students have handed in over copies of the course's folder.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use itertools::Itertools as _;
use raft_course::{Error, Solution, SolutionReport};
use tempfile::TempDir;

use crate::failure::Failure;

/// The most files and folders that are looked at in one folder, and how deep they may lie.
const MAX_ENTRIES: usize = 50_000;
const DEEPEST: usize = 10;

/// The sizes of the largest file of Go and of the largest other file that are copied. Larger ones are logs or data.
const LARGEST_SOURCE: u64 = 4 << 20;
const LARGEST_OTHER: u64 = 256 << 10;

/// The most that is copied of one folder, in bytes.
const MAX_BYTES: u64 = 256 << 20;

/// The packages of the key/value lab in all years.
const SERVICES: [&str; 3] = ["kvraft", "raftkv", "rsm"];

/// What a class has handed in, each in its own copy of the skeleton.
pub(crate) struct Class {
    rows: Vec<Row>,
    _copies: TempDir,
}

struct Row {
    name: String,
    /// The student's folder with the package.
    folder: PathBuf,
    copy: io::Result<Overlay>,
}

/// A copy of the skeleton with a student's files.
struct Overlay {
    solution: Solution,
    /// The original of each file of Go, by its path in the copy.
    originals: BTreeMap<PathBuf, PathBuf>,
}

impl Class {
    /// `folder` has a folder for each student, or the files of one.
    pub(crate) fn new(folder: &Path, course: &Path) -> Result<Class, Failure> {
        let unreadable = |path: &Path| {
            let path = path.to_owned();
            move |source| Failure::Read { path, source }
        };
        let temporary = std::env::temp_dir().canonicalize();
        let copies = temporary.and_then(|it| TempDir::with_prefix_in("raftcheck-class-", it));
        let copies = copies.map_err(unreadable(&std::env::temp_dir()))?;
        let [solution] = &raft_course::find(course)?[..] else {
            let reason =
                "the directory contains several solutions; point --skeleton at its Raft package";
            return Err(Failure::unusable(course, &reason));
        };
        let skeleton = Skeleton::new(&solution.package, &copies.path().join("skeleton"));
        let skeleton = skeleton.map_err(unreadable(course))?;
        let top = folder.canonicalize().map_err(unreadable(folder))?;
        let mut students = entries(&top).map_err(unreadable(folder))?;
        students.retain(|it| it.is_dir() && !solution.package.starts_with(it));
        if skeleton.is_of_one_student(&top, &students) {
            students = vec![top.clone()];
        }
        let mut rows = Vec::new();
        for student in students {
            let name = |it: &Path| {
                it.strip_prefix(&top).ok().filter(|_| it != top).unwrap_or(it).display().to_string()
            };
            let files = match files(&student) {
                Ok(files) => files,
                Err(error) => {
                    rows.push(Row { name: name(&student), folder: student, copy: Err(error) });
                    continue;
                }
            };
            let packages = skeleton.packages(&files);
            if packages.is_empty() {
                let solution = Solution::missing(&student);
                let copy = Ok(Overlay { solution, originals: BTreeMap::new() });
                rows.push(Row { name: name(&student), folder: student.clone(), copy });
            }
            for package in &packages {
                let place = copies.path().join(rows.len().to_string());
                let copy = skeleton.overlay(&place, &student, &files, package);
                let name = name(if packages.len() == 1 { &student } else { &package.folder });
                rows.push(Row { name, folder: package.folder.clone(), copy });
            }
        }
        Ok(Class { rows, _copies: copies })
    }

    /// Returns a name and a solution for each row.
    pub(crate) fn solutions(&self) -> impl Iterator<Item = (String, Solution)> {
        self.rows.iter().map(|Row { name, folder, copy }| {
            let solution = copy.as_ref().map(|it| it.solution.clone());
            (name.clone(), solution.unwrap_or_else(|_| Solution::missing(folder)))
        })
    }

    /// Returns the result of a row with the student's paths in the place of those of the copy.
    pub(crate) fn with_own_paths(
        &self,
        name: &str,
        result: Result<SolutionReport, Error>,
    ) -> Result<SolutionReport, Error> {
        let Some(Row { folder, copy, .. }) = self.rows.iter().find(|it| it.name == name) else {
            return result;
        };
        match (copy, result) {
            (Err(error), _) => Err(Error::Build(format!("{}: {error}", folder.display()))),
            (_, Ok(mut report)) => {
                report.package = folder.display().to_string();
                Ok(report)
            }
            (Ok(copy), Err(Error::Build(text))) => {
                Err(Error::Build(copy.originals.iter().fold(text, |text, (copy, original)| {
                    text.replace(&*copy.to_string_lossy(), &original.to_string_lossy())
                })))
            }
            (_, error) => error,
        }
    }
}

/// A file of the skeleton or of a student.
struct File {
    path: PathBuf,
    /// The name in its `package` clause, if it is a file of Go and no test.
    package: Option<String>,
}

impl File {
    fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    fn name(&self) -> &Path {
        self.path.file_name().map_or(&self.path, Path::new)
    }
}

/// A folder of a student that has a solution.
struct Package {
    folder: PathBuf,
    /// The skeleton's folder for which it stands.
    home: PathBuf,
}

/// The course's folder.
struct Skeleton {
    /// The folder with `go.mod`, or the `src` of a GOPATH.
    top: PathBuf,
    /// The folder of its Raft.
    raft: PathBuf,
    files: Vec<File>,
    /// A copy of the folder above `top`, of which the others are hard links.
    copy: PathBuf,
}

impl Skeleton {
    fn new(raft: &Path, copy: &Path) -> io::Result<Skeleton> {
        let above = || raft.ancestors().skip(1).take(3);
        let module = above().find(|it| it.join("go.mod").is_file());
        let top = module.or_else(|| above().find(|it| it.ends_with("src"))).or(raft.parent());
        let top = top.unwrap_or(raft).to_owned();
        let skeleton =
            Skeleton { files: files(&top)?, top, raft: raft.to_owned(), copy: copy.to_owned() };
        for file in &skeleton.files {
            put(&file.path, &skeleton.place(copy, &file.path), false)?;
        }
        Ok(skeleton)
    }

    /// Returns where a copy has a path of the skeleton.
    fn place(&self, copy: &Path, path: &Path) -> PathBuf {
        let above = self.top.parent().unwrap_or(&self.top);
        copy.join(path.strip_prefix(above).expect("the skeleton's paths are below its top"))
    }

    /// Returns whether a folder is no class: it has files of Go, but only in subfolders that the skeleton has too.
    fn is_of_one_student(&self, folder: &Path, subfolders: &[PathBuf]) -> bool {
        let has_go =
            |it: &Path| files(it).map_or(true, |it| it.iter().any(|it| it.package.is_some()));
        let is_known = |it: &Path| {
            let mut folders = self.files.iter().flat_map(|file| file.folder().ancestors());
            folders.any(|own| own.starts_with(&self.top) && own.file_name() == it.file_name())
        };
        subfolders.is_empty()
            || (subfolders.iter().all(|it| is_known(it) || !has_go(it)) && has_go(folder))
    }

    /// Returns the skeleton's folder with the package of a file.
    fn home(&self, file: &File) -> Option<&Path> {
        if file.package.is_none() && file.path.ends_with("raft.go") {
            return Some(&self.raft); // a broken one
        }
        let package = file.package.as_deref().filter(|it| *it != "main")?;
        let same = self.files.iter().filter(|it| it.package.as_deref() == Some(package));
        let distance = |it: &&Path| (*it != self.raft, it.components().count());
        same.map(File::folder).min_by_key(distance)
    }

    /// Returns the student's Raft, or else the key/value service. Among several, those count that have the skeleton's
    /// name, and then the topmost: the others are copies that the student keeps.
    fn packages(&self, files: &[File]) -> Vec<Package> {
        let is_service =
            |file: &File| file.package.as_deref().is_some_and(|it| SERVICES.contains(&it));
        let homes = files.iter().filter_map(|file| {
            let home = self.home(file).filter(|it| *it == self.raft || is_service(file))?;
            Some((file.folder(), home))
        });
        let best = homes.unique().min_set_by_key(|(folder, home)| {
            let is_renamed = folder.file_name() != home.file_name();
            (*home != self.raft, home.components().count(), is_renamed, folder.components().count())
        });
        best.into_iter()
            .map(|(folder, home)| Package { folder: folder.into(), home: home.into() })
            .collect()
    }

    /// Returns the path that a student's file would have in the skeleton. `base` is the folder with the packages.
    fn target(&self, file: &File, package: &Package, base: &Path) -> Option<PathBuf> {
        let root = package.home.parent()?;
        let beside = root.join(file.path.strip_prefix(base).ok()?);
        let is_in_place = beside.parent().is_some_and(|it| it != root && it.is_dir());
        let target = match self.home(file) {
            Some(home) if !is_in_place || file.folder() == package.folder => home.join(file.name()),
            _ if ["go.mod", "go.sum"].iter().any(|it| file.path.ends_with(it)) => beside,
            _ => match file.path.strip_prefix(&package.folder) {
                // Files that the package embeds, and packages inside it.
                Ok(rest) if base != package.folder || (file.package.is_none() && !is_in_place) => {
                    package.home.join(rest)
                }
                _ => beside,
            },
        };
        let is_old_copy = target.parent() == Some(&package.home) && file.folder() != package.folder;
        (!is_old_copy && target.starts_with(&self.top)).then_some(target)
    }

    fn overlay(
        &self,
        copy: &Path,
        student: &Path,
        files: &[File],
        package: &Package,
    ) -> io::Result<Overlay> {
        let base = package.folder.parent().filter(|it| it.starts_with(student)).unwrap_or(student);
        let own = files.iter().filter_map(|it| Some((self.target(it, package, base)?, &it.path)));
        // Of two files for one place, the later one stays: that whose folder has the skeleton's name.
        let own = own
            .sorted_by_key(|(target, path)| target.iter().nth_back(1) == path.iter().nth_back(1));
        let own: BTreeMap<PathBuf, &PathBuf> = own.collect();
        let mut originals = BTreeMap::new();
        for File { path, .. } in self.files.iter().filter(|it| !own.contains_key(&it.path)) {
            put(&self.place(&self.copy, path), &self.place(copy, path), true)?;
            originals.insert(self.place(copy, path), path.clone());
        }
        for (target, original) in own {
            put(original, &self.place(copy, &target), false)?;
            originals.insert(self.place(copy, &target), original.clone());
        }
        originals.retain(|path, _| is_go(path));
        let found = raft_course::find(&self.place(copy, &package.home)).ok();
        let solution = found.and_then(|it| it.into_iter().next());
        let solution = solution.ok_or_else(|| {
            io::Error::other("the submission does not define the lab's functions")
        })?;
        Ok(Overlay { solution, originals })
    }
}

fn is_go(path: &Path) -> bool {
    path.extension().is_some_and(|it| it == "go")
}

/// Copies the contents of a file, or links it, and makes the folders above it.
fn put(from: &Path, to: &Path, may_link: bool) -> io::Result<()> {
    to.parent().map_or(Ok(()), fs::create_dir_all)?;
    if may_link && fs::hard_link(from, to).is_ok() {
        return Ok(());
    }
    // A file that exists may be a link that all students share.
    io::copy(&mut fs::File::open(from)?, &mut fs::File::create_new(to)?).map(drop)
}

/// Returns what a folder has, without the names that Go ignores.
fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let all = fs::read_dir(folder)?.flatten().take(MAX_ENTRIES + 1);
    let visible = all.filter(|it| !it.file_name().to_string_lossy().starts_with(['.', '_']));
    Ok(visible.map(|it| it.path()).sorted().collect())
}

/// Returns the files in a folder and below it that a build may need.
fn files(top: &Path) -> io::Result<Vec<File>> {
    let (mut files, mut open) = (Vec::new(), vec![(top.to_owned(), 0)]);
    let (mut seen, mut bytes) = (0, 0);
    while let Some((folder, depth)) = open.pop() {
        for path in entries(&folder)? {
            seen += 1;
            let Ok(about) = path.metadata() else { continue };
            let largest = if is_go(&path) { LARGEST_SOURCE } else { LARGEST_OTHER };
            let is_test = path.to_string_lossy().ends_with("_test.go");
            if about.is_dir() && depth < DEEPEST {
                open.push((path, depth + 1));
            } else if about.is_file() && about.len() <= largest && !is_test {
                bytes += about.len();
                let package = if is_go(&path) { package_of(&fs::read(&path)?) } else { None };
                files.push(File { path, package });
            }
            if seen > MAX_ENTRIES || bytes > MAX_BYTES {
                let text = format!(
                    "the directory exceeds the limit of {MAX_ENTRIES} files or {} MiB",
                    MAX_BYTES >> 20
                );
                return Err(io::Error::other(text));
            }
        }
    }
    Ok(files)
}

fn package_of(source: &[u8]) -> Option<String> {
    let (text, ..) = encoding_rs::UTF_8.decode(source);
    text.lines().find_map(|line| {
        let clause = line.split(['/', ';']).next()?.trim().strip_prefix("package ")?.trim();
        (!clause.contains(' ')).then(|| clause.to_owned())
    })
}
