# Alert rules for Holdfast, for Prometheus: `rule_files` in its configuration. docs/monitoring.md says what to do for each.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNodeDown
        expr: up == 0 and on (instance, job) last_over_time(holdfast_build_info[1d])
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} does not answer" }
      - alert: HoldfastNoLeader
        expr: holdfast_raft_leader_known == 0
        for: 15s
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} has no leader: a majority may be unreachable" }
      - alert: HoldfastCannotServe
        expr: holdfast_can_serve == 0 and holdfast_raft_leader_known == 1 unless redis_loading_dump_file == 1
        for: 30s
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} knows a leader, but cannot serve: it is behind, or its disk hangs. Its /ready page gives the reason" }
      - alert: HoldfastNotReady
        expr: holdfast_ready == 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is not ready; its /ready page gives the reason" }
      - alert: HoldfastMemberRejoining
        expr: holdfast_raft_members_rejoining > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "A member lost its log and has not rejoined yet (reported by {{ $labels.instance }})" }
      - alert: HoldfastRecordHeld
        expr: holdfast_record_held == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} has stopped before a poison record, which crashed a process; INFO raft says why the members have not decided on it" }
      - alert: HoldfastDiverged
        expr: holdfast_diverged == 1
        labels: { severity: critical }
        annotations: { summary: "The data of {{ $labels.instance }} have differed from the other members', and its clients may have got wrong replies. Report it, then send it HOLDFAST DIVERGENCE CLEAR" }
      - alert: HoldfastDroppedOut
        expr: holdfast_dropped_out == 1
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} serves nothing because its data may differ from the other members'; waiting_reason in INFO raft says what to do" }
      - alert: HoldfastRecordRefused
        expr: increase(holdfast_refused_records[1h]) > 0
        labels: { severity: warning }
        annotations: { summary: "A client's command crashed the nodes that applied it and was refused; the log of {{ $labels.instance }} names it. Please report it" }
      - alert: HoldfastRecordCut
        expr: increase(holdfast_cut_records_total[1h]) > 0
        labels: { severity: warning }
        annotations: { summary: "A script or transaction was stopped after a write that cannot be undone, and is half done; the log of {{ $labels.instance }} names its entry" }
      - alert: HoldfastPoppedElementsLost
        expr: increase(holdfast_kept_elements_lost_total[1h]) > 0
        labels: { severity: warning }
        annotations: { summary: "Popped elements that no worker had confirmed could not return to their key, as {{ $labels.instance }} has seen" }
      - alert: HoldfastFollowerMissing
        expr: holdfast_raft_members_connected < ignoring (role) holdfast_raft_members{role="voter"} and holdfast_raft_leader == 1
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is the leader, and only {{ $value }} members are connected, itself included" }
      - alert: HoldfastMemberSick
        # Every node reports all members, since one whose engine is stuck serves no metrics.
        expr: max by (job, shard, member, trouble) (holdfast_member_trouble{trouble!="long-read"}) == 1
        for: 15s
        labels: { severity: critical }
        annotations: { summary: "Member {{ $labels.member }} of {{ $labels.job }} is sick ({{ $labels.trouble }}): check its disks" }
      - alert: HoldfastSlowSyncs
        expr: max by (job, shard, member) (holdfast_member_sync_seconds) >= 0.1
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "The syncs of member {{ $labels.member }} of {{ $labels.job }} take {{ $value | humanizeDuration }}" }
      - alert: HoldfastMemberLags
        expr: max by (job, shard, member) (holdfast_member_lag_entries) > 1000
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "Member {{ $labels.member }} of {{ $labels.job }} lacks {{ $value }} committed log entries" }
      - alert: HoldfastFollowLinkDown
        expr: holdfast_follow_link_up == 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "The cluster of {{ $labels.instance }} has no link to its primary, or has no whole copy; INFO following says why" }
      - alert: HoldfastFollowBehind
        expr: holdfast_follow_lag_seconds > 30
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "The cluster of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind its primary" }
      - alert: HoldfastFollowNoWholeCopy
        expr: holdfast_follow_restorable_timestamp_seconds > 0
        labels: { severity: critical }
        annotations: { summary: "The cluster of {{ $labels.instance }} has given up its data for a new copy, and cannot take over; its backups can bring back the primary's state of {{ $value | humanizeTimestamp }}" }
      - alert: HoldfastFollowFenced
        expr: holdfast_follow_role{role="fenced"} == 1
        labels: { severity: critical }
        annotations: { summary: "The cluster of {{ $labels.instance }} was replaced by another, and refuses writes" }
      - alert: HoldfastFollowNotFenced
        expr: holdfast_follow_fencing == 1
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "The primary that the cluster of {{ $labels.instance }} replaced has not been reached, and may take writes" }
      - alert: HoldfastLogNotWritable
        expr: holdfast_log_writable == 0
        labels: { severity: critical }
        annotations: { summary: "The disk of {{ $labels.instance }} has failed or is full" }
      - alert: HoldfastLogNearLimit
        expr: holdfast_log_limit_bytes > 0 and holdfast_log_bytes > 0.75 * holdfast_log_limit_bytes
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "The log of {{ $labels.instance }} is close to log-disk-bytes-max, at which writes are refused" }
      - alert: HoldfastLogFull
        expr: holdfast_log_full == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "The log of {{ $labels.instance }} has no room: as leader it refuses writes" }
      - alert: HoldfastArchiveBehind
        expr: holdfast_archive_lag_seconds > 120
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The archive is {{ $value }} s behind {{ $labels.instance }}" }
      - alert: HoldfastSnapshotterSilent
        expr: max by (job) (holdfast_snapshotter_up) == 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "No snapshotter reports to any node of {{ $labels.job }}" }
      - alert: HoldfastSnapshotFailed
        expr: redis_rdb_last_bgsave_status == 0 and holdfast_ready == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Snapshots are failing (reported by {{ $labels.instance }}); HOLDFAST SNAPSHOTS has the reason" }
      - alert: HoldfastSnapshotOld
        expr: holdfast_snapshot_age_seconds > 7200 and redis_rdb_changes_since_last_save > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "The newest snapshot is {{ $value | humanizeDuration }} old" }
      - alert: HoldfastSuccessorFound
        expr: max by (job) (holdfast_successor_found) == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Another cluster has replaced {{ $labels.job }}, whose nodes will not serve after a restart; holdfast status says what to do" }
      - alert: HoldfastBackupVerificationFailed
        expr: holdfast_backup_verification_ok == 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The last verification of the backup has failed (reported by {{ $labels.instance }}); HOLDFAST SNAPSHOTS has the reason" }
      - alert: HoldfastBackupNotVerified
        # A backup that was never verified has the time 0, so `for` gives a nightly job its first night.
        expr: time() - min by (job) (holdfast_backup_verification_timestamp_seconds) > 86400
        for: 26h
        labels: { severity: warning }
        annotations: { summary: "The backup of {{ $labels.job }} is not being verified: run holdfast snapshot verify every night" }
      - alert: HoldfastMemoryNearLimit
        expr: redis_memory_used_bytes > 0.9 * holdfast_memory_limit_bytes
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The data of {{ $labels.instance }} are close to the memory limit" }
      - alert: HoldfastTierFull
        expr: holdfast_tier_full == 1
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "The tier of {{ $labels.instance }} takes no more values" }
      - alert: HoldfastCertificateExpires
        expr: holdfast_tls_certificate_left_seconds < 14 * 86400
        labels: { severity: warning }
        annotations: { summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}" }
      - alert: HoldfastClockWrong
        expr: abs(holdfast_clock_ahead_seconds) > 1
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "The clock of {{ $labels.instance }} is {{ $value }} s off" }
      - alert: HoldfastApplyLag
        expr: min_over_time(holdfast_raft_apply_lag_entries[5m]) > 1000
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} does not keep up with the writes" }
      - alert: HoldfastElections
        expr: increase(holdfast_raft_term[1h]) > 3
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} elections within an hour (reported by {{ $labels.instance }})" }
      - alert: HoldfastEngineBusy
        expr: rate(holdfast_engine_busy_seconds_total[5m]) > 0.9
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "The thread that runs the commands of {{ $labels.instance }} is saturated" }
      - alert: HoldfastUpgradeHeld
        expr: holdfast_machine_version_held == 1
        for: 24h
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} lacks the corrections of its release until you run holdfast upgrade --finish" }
      - alert: HoldfastUpgradeUnfinished
        expr: holdfast_machine_version < holdfast_machine_version_max unless holdfast_machine_version_held == 1
        for: 6h
        labels: { severity: warning }
        annotations: { summary: "Members run different releases; machine_version_waits_for of INFO names them" }
