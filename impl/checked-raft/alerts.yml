# Prometheus alert rules for a checked-raft service or raftd. METRICS.md describes the series.
# The rules assume that the labels `job` and `service` together identify one cluster.
groups:
  - name: raft
    rules:
      # Without any server there are no series, so no other rule fires. A cluster that was retired alerts for a day.
      - alert: RaftAllServersDown
        expr: >-
          max by (job, service) (max_over_time(raft_is_leader[1d])) unless on (job, service) raft_is_leader
          or on () absent(raft_is_leader)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No server of {{ $labels.job }} {{ $labels.service }} reports metrics. Check that they are running."
      - alert: RaftNoLeader
        expr: max by (job, service) (raft_is_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} {{ $labels.service }} has no leader. Check that a majority is running."
      - alert: RaftFrequentElections
        expr: max by (job, service) (increase(raft_leader_changes_total[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} {{ $labels.service }} keeps changing its leader. Check disks and links."
      - alert: RaftDataAtRisk
        expr: raft_alarms{kind=~"differs|disputed|split_brain|went_back"} > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has the alarm {{ $labels.kind }} about {{ $labels.about }}."
      # Restarts and upgrades raise `not_reached` for a moment.
      - alert: RaftAlarm
        expr: raft_alarms{kind!~"differs|disputed|split_brain|went_back"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has the alarm {{ $labels.kind }} about {{ $labels.about }}."
      - alert: RaftFollowerLags
        expr: raft_follower_lag_entries > 10000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Member {{ $labels.peer }} lacks {{ $value }} entries of the leader {{ $labels.instance }}."
