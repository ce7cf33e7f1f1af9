# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  - name: a healthy cluster fires nothing
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_ready{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_raft_role{job="t", instance="a", role="leader"}', values: '1x40'}
      - {series: 'ticketing_raft_role{job="t", instance="b", role="leader"}', values: '0x40'}
      - {series: 'ticketing_raft_member_live{job="t", instance="a", slot="1"}', values: '1x40'}
      - {series: 'ticketing_longest_hold_seconds{job="t", instance="a"}', values: '4x40'}
      - {series: 'ticketing_oldest_wait_seconds{job="t", instance="a"}', values: '20x40'}
      - {series: 'ticketing_idle_keys_with_waiter{job="t", instance="a"}', values: '0x40'}
      - {series: 'ticketing_grants_total{job="t", instance="a"}', values: '0+1000x40'}
      - {series: 'ticketing_lease_expiries_total{job="t", instance="a"}', values: '0+10x40'}
      - {series: 'ticketing_busy_total{job="t", instance="a", reason="grace"}', values: '7x40'}
      - {series: 'ticketing_connections{job="t", instance="a"}', values: '100x40'}
      - {series: 'ticketing_connections_limit{job="t", instance="a"}', values: '1024x40'}
      - {series: 'ticketing_audit_behind_seconds{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_audit_gaps_total{job="t", instance="a"}', values: '3x40'}
      - {series: 'ticketing_places_total{job="t", instance="a", state="valid"}', values: '0+100x40'}
      - {series: 'ticketing_places_total{job="t", instance="a", state="out_of_range"}', values: '5x40'}
    promql_expr_test:
      - {expr: 'count(ALERTS) or vector(0)', eval_time: 10m, exp_samples: [{labels: '{}', value: 0}]}

  - name: all nodes of one service down, and another service is up
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x4 stale'}
      - {series: 'ticketing_build_info{job="t", instance="b"}', values: '1x4 stale'}
      - {series: 'ticketing_raft_role{job="t", instance="a", role="leader"}', values: '1x4 stale'}
      - {series: 'ticketing_build_info{job="u", instance="c"}', values: '1x2000'}
    alert_rule_test:
      - {eval_time: 1m, alertname: TicketingAbsent}
      - eval_time: 2m
        alertname: TicketingAbsent
        exp_alerts: &down
          - exp_labels: {severity: page, job: t}
            exp_annotations:
              summary: no node responds to scrapes
              action: check that the daemons are running and that the admin port is reachable
              runbook: docs/RUNBOOK.md#no-node-responds
      - {eval_time: 8h, alertname: TicketingAbsent, exp_alerts: *down}

  - name: alerts name their namespace, and a healthy one does not hide them
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{namespace="rock", job="t", instance="a"}', values: '1x8'}
      - {series: 'ticketing_ready{namespace="rock", job="t", instance="a"}', values: '1x8'}
      - {series: 'ticketing_highest_token{namespace="rock", job="t", instance="a"}', values: '900x4 6x3'}
      - {series: 'ticketing_raft_role{namespace="rock", job="t", instance="a", role="leader"}', values: '1x8'}
      - {series: 'ticketing_raft_role{namespace="jazz", job="t", instance="a", role="leader"}', values: '0x8'}
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="TicketingTokenFell", namespace="rock"}', value: 1}
          - {labels: '{alertname="TicketingNoLeader", namespace="jazz"}', value: 1}

  - name: no node has ever answered
    interval: 15s
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="TicketingAbsent", alertstate="firing"})', eval_time: 1m, exp_samples: [{labels: '{}', value: 1}]}

  - name: a key that is stuck for 70 s, with 100 waiters
    interval: 15s
    input_series:
      - {series: 'ticketing_longest_hold_seconds{job="t", instance="a"}', values: '0.1 0.2 0+15x4 0.1x20'}
      - {series: 'ticketing_longest_hold_seconds{job="t", instance="b"}', values: '0x30'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="TicketingKeyStuck"}) or vector(0)', eval_time: 1m, exp_samples: [{labels: '{}', value: 0}]}
      - {expr: 'count(ALERTS{alertname="TicketingKeyStuck", alertstate="firing"})', eval_time: 90s, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="TicketingKeyStuck"}) or vector(0)', eval_time: 3m, exp_samples: [{labels: '{}', value: 0}]}

  - name: a member that is stuck, and one that is briefly behind
    interval: 15s
    input_series:
      - {series: 'ticketing_raft_member_lag_seconds{job="t", instance="a", slot="1"}', values: '0 0+15x8 0x10'}
      - {series: 'ticketing_raft_member_lag_seconds{job="t", instance="a", slot="2"}', values: '0 1 8 0 6 9 1 2 2 2 2 0x10'}
    alert_rule_test:
      - {eval_time: 45s, alertname: TicketingMemberLagging}
      - eval_time: 75s
        alertname: TicketingMemberLagging
        exp_alerts: &lagging
          - exp_labels: {severity: warn, job: t, slot: "1"}
            exp_annotations:
              summary: a member responds but does not keep up, and another failure may stop grants
              action: restart no other member; check this one's disk, network and log
              runbook: docs/RUNBOOK.md#a-member-is-lagging
      - {eval_time: 135s, alertname: TicketingMemberLagging, exp_alerts: *lagging}
      - {eval_time: 3m, alertname: TicketingMemberLagging}

  - name: no leader, and a member that is down
    interval: 5s
    input_series:
      - {series: 'ticketing_raft_role{job="t", instance="a", role="leader"}', values: '1x10 0x20'}
      - {series: 'ticketing_raft_role{job="t", instance="b", role="leader"}', values: '0x30'}
      - {series: 'ticketing_raft_member_live{job="u", instance="a", slot="2"}', values: '1x5 0x30'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="TicketingNoLeader", alertstate="firing"}) or vector(0)', eval_time: 45s, exp_samples: [{labels: '{}', value: 0}]}
      - {expr: 'count(ALERTS{alertname="TicketingNoLeader", alertstate="firing"})', eval_time: 90s, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="TicketingMemberDown", alertstate="firing"})', eval_time: 90s, exp_samples: [{labels: '{}', value: 1}]}

  - name: a member is removed, returns as a learner and votes again, while a stale node still lists two
    interval: 15s
    input_series:
      - {series: 'ticketing_raft_role{job="t", instance="a", role="leader"}', values: '1x40'}
      - {series: 'ticketing_raft_member_info{job="t", instance="a", slot="0", state="voter"}', values: '1x40'}
      - {series: 'ticketing_raft_member_info{job="t", instance="a", slot="1", state="voter"}', values: '1x7 stale _x15 1x16'}
      - {series: 'ticketing_raft_member_info{job="t", instance="a", slot="1", state="learner"}', values: '_x16 1x7 stale'}
      - {series: 'ticketing_raft_member_info{job="t", instance="a", slot="2", state="voter"}', values: '1x40'}
      - {series: 'ticketing_raft_role{job="t", instance="b", role="leader"}', values: '0x40'}
      - {series: 'ticketing_raft_member_info{job="t", instance="b", slot="0", state="voter"}', values: '1x40'}
      - {series: 'ticketing_raft_member_info{job="t", instance="b", slot="2", state="voter"}', values: '1x40'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="TicketingTwoVoters"}) or vector(0)', eval_time: 90s, exp_samples: [{labels: '{}', value: 0}]}
      - {expr: 'count(ALERTS{alertname="TicketingTwoVoters", alertstate="firing"})', eval_time: 210s, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="TicketingTwoVoters", alertstate="firing"})', eval_time: 5m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="TicketingTwoVoters"}) or vector(0)', eval_time: 7m, exp_samples: [{labels: '{}', value: 0}]}

  - name: the leader does not answer one scrape
    interval: 20s
    input_series:
      - {series: 'ticketing_raft_role{job="t", instance="a", role="leader"}', values: '1 1 1 stale 1x10'}
      - {series: 'ticketing_raft_role{job="t", instance="b", role="leader"}', values: '0x14'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="TicketingNoLeader", alertstate="pending"})', eval_time: 75s, exp_samples: [{labels: '{}', value: 1}]}

  - name: an audit that has lost events once, though it is written in time
    interval: 15s
    input_series:
      - {series: 'ticketing_audit_behind_seconds{job="t", instance="a"}', values: '0x40'}
      - {series: 'ticketing_audit_gaps_total{job="t", instance="a"}', values: '0x8 1x32'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="TicketingAuditBehind"}) or vector(0)', eval_time: 2m, exp_samples: [{labels: '{}', value: 0}]}
      - {expr: 'count(ALERTS{alertname="TicketingAuditBehind", alertstate="firing"})', eval_time: 3m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="TicketingAuditBehind"}) or vector(0)', eval_time: 9m, exp_samples: [{labels: '{}', value: 0}]}

  - name: a leader whose clock is behind has taken over
    interval: 15s
    input_series:
      - {series: 'ticketing_places_total{job="t", instance="a", state="out_of_range"}', values: '0x40'}
      - {series: 'ticketing_places_total{job="t", instance="b", state="out_of_range"}', values: '0x8 900x32'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="TicketingPlacesLost"}) or vector(0)', eval_time: 2m, exp_samples: [{labels: '{}', value: 0}]}
      - {expr: 'count(ALERTS{alertname="TicketingPlacesLost", alertstate="firing"})', eval_time: 3m, exp_samples: [{labels: '{}', value: 1}]}

  - name: everything else that can go wrong
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_ready{job="t", instance="a"}', values: '0x40'}
      - {series: 'ticketing_oldest_wait_seconds{job="t", instance="a"}', values: '0+15x40'}
      - {series: 'ticketing_idle_keys_with_waiter{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_busy_total{job="t", instance="a", reason="key_waiters"}', values: '0+100x40'}
      - {series: 'ticketing_connections{job="t", instance="a"}', values: '1000x40'}
      - {series: 'ticketing_connections_limit{job="t", instance="a"}', values: '1024x40'}
      - {series: 'ticketing_connections_closed_total{job="t", instance="a", reason="slow"}', values: '0+2x40'}
      - {series: 'ticketing_handshake_failures_total{job="t", instance="a", reason="wrong_answer"}', values: '0+10x40'}
      - {series: 'ticketing_grants_total{job="t", instance="a"}', values: '0+1000x40'}
      - {series: 'ticketing_lease_expiries_total{job="t", instance="a"}', values: '0+100x40'}
      - {series: 'ticketing_apply_busy_seconds_total{job="t", instance="a"}', values: '0+14x40'}
      - {series: 'ticketing_event_loop_busy_seconds_total{job="t", instance="a", loop="0"}', values: '0+14x40'}
      - {series: 'ticketing_raft_commit_duration_seconds_bucket{job="t", instance="a", le="0.01"}', values: '0+10x40'}
      - {series: 'ticketing_raft_commit_duration_seconds_bucket{job="t", instance="a", le="0.5"}', values: '0+90x40'}
      - {series: 'ticketing_raft_commit_duration_seconds_bucket{job="t", instance="a", le="+Inf"}', values: '0+90x40'}
      - {series: 'ticketing_audit_behind_seconds{job="t", instance="a"}', values: '30x40'}
      - {series: 'ticketing_tls_certificate_not_after_timestamp_seconds{job="t", instance="a"}', values: '86400x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingAuditBehind"}', value: 1}
          - {labels: '{alertname="TicketingCertificateEnds"}', value: 1}
          - {labels: '{alertname="TicketingConnectionsFull"}', value: 1}
          - {labels: '{alertname="TicketingForgottenWaiter"}', value: 1}
          - {labels: '{alertname="TicketingLeasesExpire"}', value: 1}
          - {labels: '{alertname="TicketingLongWait"}', value: 1}
          - {labels: '{alertname="TicketingLoopBusy"}', value: 1}
          - {labels: '{alertname="TicketingNotReady"}', value: 1}
          - {labels: '{alertname="TicketingSlowClients"}', value: 1}
          - {labels: '{alertname="TicketingSlowCommits"}', value: 1}
          - {labels: '{alertname="TicketingTableBusy"}', value: 1}
          - {labels: '{alertname="TicketingTurnedAway"}', value: 1}
          - {labels: '{alertname="TicketingWrongTokens"}', value: 1}

  - name: peer certificates and disks
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_certificate_not_after_timestamp_seconds{job="t", instance="a", setting="TLS_CERT"}', values: '9000000x40'}
      - {series: 'ticketing_certificate_not_after_timestamp_seconds{job="t", instance="a", setting="PEER_TLS_CA"}', values: '86400x40'}
      - {series: 'ticketing_certificate_not_after_timestamp_seconds{job="t", instance="a", setting="PEER_TLS_CERT"}', values: '300x40'}
      - {series: 'ticketing_certificate_reload_failed{job="t", instance="a", setting="TLS_CERT"}', values: '1x40'}
      - {series: 'ticketing_certificate_reload_failed{job="t", instance="a", setting="PEER_TLS_CERT"}', values: '0x36 1x4'}
      - {series: 'ticketing_disk_free_bytes{job="t", instance="a", setting="DATA_DIR"}', values: '200000000x40'}
      - {series: 'ticketing_disk_size_bytes{job="t", instance="a", setting="DATA_DIR"}', values: '1000000000x40'}
      - {series: 'ticketing_disk_free_bytes{job="t", instance="a", setting="AUDIT_DIR"}', values: '6000000000x40'}
      - {series: 'ticketing_disk_size_bytes{job="t", instance="a", setting="AUDIT_DIR"}', values: '1000000000000x40'}
    promql_expr_test:
      - expr: count by (alertname, setting) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingCertificateEnds", setting="PEER_TLS_CA"}', value: 1}
          - {labels: '{alertname="TicketingCertificateEnds", setting="PEER_TLS_CERT"}', value: 1}
          - {labels: '{alertname="TicketingCertificateExpired", setting="PEER_TLS_CERT"}', value: 1}
          - {labels: '{alertname="TicketingCertificateRejected", setting="TLS_CERT"}', value: 1}
          - {labels: '{alertname="TicketingDiskLow", setting="DATA_DIR"}', value: 1}

  - name: a kept peer certificate pages only if it has stayed untrusted for a minute
    interval: 15s
    input_series:
      - {series: 'ticketing_peer_certificate_broken{job="t", instance="untrusted"}', values: '0x3 1x8'}
      - {series: 'ticketing_peer_certificate_broken{job="t", instance="corrected"}', values: '0x3 1x2 0x5'}
      - {series: 'ticketing_peer_certificate_broken{job="t", instance="trusted"}', values: '0x12'}
      - {series: 'ticketing_certificate_reload_failed{job="t", instance="trusted", setting="PEER_TLS_CERT"}', values: '1x12'}
    alert_rule_test:
      - alertname: TicketingPeerCertificateBroken
        eval_time: 90s
        exp_alerts: []
      - alertname: TicketingPeerCertificateBroken
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: t, instance: untrusted}
            exp_annotations:
              summary: the peer certificate in use cannot work, so the next election will fail
              action: correct the certificate or PEER_TLS_CA at once, and restart no member before that
              runbook: docs/RUNBOOK.md#the-peer-certificate-in-use-cannot-work

  - name: a sale with long queues and abandoned carts fires nothing
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_reservations{job="t", instance="a", state="waiting"}', values: '800000x40'}
      - {series: 'ticketing_reservation_budget_ratio{job="t", instance="a"}', values: '0.8x40'}
      - {series: 'ticketing_semaphore_stalled{job="t", instance="a", semaphore="door"}', values: '0x40'}
      - {series: 'ticketing_resumable_waiters{job="t", instance="a"}', values: '1000000x40'}
      - {series: 'ticketing_resumable_waiters_limit{job="t", instance="a"}', values: '2000000x40'}
      - {series: 'ticketing_grants_total{job="t", instance="a"}', values: '0+1000x40'}
      - {series: 'ticketing_lease_expiries_total{job="t", instance="a"}', values: '0+410x40'}
      - {series: 'ticketing_reservation_expiries_total{job="t", instance="a"}', values: '0+400x40'}
    promql_expr_test:
      - expr: count by (alertname, semaphore) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []

  - name: resumable waiters without their own budget fire nothing
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_resumable_waiters{job="t", instance="a"}', values: '100x40'}
      - {series: 'ticketing_resumable_waiters_limit{job="t", instance="a"}', values: '0x40'}
    promql_expr_test:
      - expr: count by (alertname, semaphore) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []

  - name: a room whose waiters are all away, one that passes over many, and one whose offers are missed
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x60'}
      - {series: 'ticketing_semaphore_reservations{job="t", instance="a", semaphore="away", state="waiting"}', values: '5000x60'}
      - {series: 'ticketing_semaphore_away{job="t", instance="a", semaphore="away"}', values: '5000x60'}
      - {series: 'ticketing_semaphore_stalled{job="t", instance="a", semaphore="away"}', values: '0x60'}
      - {series: 'ticketing_semaphore_grants_total{job="t", instance="a", semaphore="away"}', values: '0+1x60'}
      - {series: 'ticketing_semaphore_missed_offers_total{job="t", instance="a", semaphore="away"}', values: '0+1x60'}
      - {series: 'ticketing_semaphore_passed_over_total{job="t", instance="a", semaphore="busy"}', values: '0+2000x60'}
      - {series: 'ticketing_semaphore_grants_total{job="t", instance="a", semaphore="busy"}', values: '0+750x60'}
      - {series: 'ticketing_semaphore_missed_offers_total{job="t", instance="a", semaphore="busy"}', values: '0+150x60'}
      - {series: 'ticketing_semaphore_grants_total{job="t", instance="a", semaphore="broken"}', values: '0+750x60'}
      - {series: 'ticketing_semaphore_missed_offers_total{job="t", instance="a", semaphore="broken"}', values: '0+740x60'}
    promql_expr_test:
      - expr: count by (alertname, semaphore) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TicketingOffersMissed", semaphore="broken"}', value: 1}

  - name: a shop that is down, one that the brake keeps trying, one with a hiccup, and a starved sale
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x8'}
      - {series: 'ticketing_semaphore_shop_failing{job="t", instance="a", semaphore="down"}', values: '1x8'}
      - {series: 'ticketing_semaphore_shop_failing{job="t", instance="a", semaphore="braked"}', values: '1 0 1 0 1 0 1 0 1'}
      - {series: 'ticketing_semaphore_shop_failing{job="t", instance="a", semaphore="hiccup"}', values: '0x7 1'}
      - {series: 'ticketing_semaphore_brake_starved{job="t", instance="a", semaphore="braked"}', values: '0x8'}
      - {series: 'ticketing_semaphore_brake_starved{job="t", instance="a", semaphore="starved"}', values: '1x8'}
    promql_expr_test:
      - expr: count by (alertname, semaphore) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="TicketingBrakeStarvesSale", semaphore="starved"}', value: 1}
          - {labels: '{alertname="TicketingShopFailing", semaphore="braked"}', value: 1}
          - {labels: '{alertname="TicketingShopFailing", semaphore="down"}', value: 1}

  - name: a stalled semaphore, full budgets, expiring locks and invalid HTTP tokens
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_semaphore_stalled{job="t", instance="a", semaphore="door"}', values: '1x40'}
      - {series: 'ticketing_semaphore_stalled{job="t", instance="a", semaphore="vip"}', values: '0x40'}
      - {series: 'ticketing_semaphore_awaits_decision{job="t", instance="a", semaphore="door"}', values: '0x40'}
      - {series: 'ticketing_semaphore_awaits_decision{job="t", instance="a", semaphore="vip"}', values: '1x40'}
      - {series: 'ticketing_semaphore_lacks_codes{job="t", instance="a", semaphore="members"}', values: '1x40'}
      - {series: 'ticketing_semaphore_lacks_codes{job="t", instance="follower", semaphore="members"}', values: '0x40'}
      - {series: 'ticketing_semaphore_lacks_codes{job="t", instance="a", semaphore="restarting"}', values: '0x37 1x2'}
      - {series: 'ticketing_reservation_budget_ratio{job="t", instance="a"}', values: '0.95x40'}
      - {series: 'ticketing_resumable_waiters{job="t", instance="a"}', values: '1900000x40'}
      - {series: 'ticketing_resumable_waiters_limit{job="t", instance="a"}', values: '2000000x40'}
      - {series: 'ticketing_grants_total{job="t", instance="a"}', values: '0+1000x40'}
      - {series: 'ticketing_lease_expiries_total{job="t", instance="a"}', values: '0+500x40'}
      - {series: 'ticketing_reservation_expiries_total{job="t", instance="a"}', values: '0+400x40'}
      - {series: 'ticketing_handshake_failures_total{job="t", instance="a", reason="wrong_answer"}', values: '0x40'}
      - {series: 'ticketing_http_auth_failures_total{job="t", instance="a"}', values: '0+10x40'}
    promql_expr_test:
      - expr: count by (alertname, semaphore) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingLeasesExpire"}', value: 1}
          - {labels: '{alertname="TicketingReservationsFull"}', value: 1}
          - {labels: '{alertname="TicketingSemaphoreStalled", semaphore="door"}', value: 1}
          - {labels: '{alertname="TicketingDoorAwaitsDecision", semaphore="vip"}', value: 1}
          - {labels: '{alertname="TicketingGateLacksCodes", semaphore="members"}', value: 1}
          - {labels: '{alertname="TicketingWaitersFull"}', value: 1}
          - {labels: '{alertname="TicketingWrongTokens"}', value: 1}

  - name: gates that are healthy, replaced, gone, cut off and overloaded
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_gate_server_up{job="healthy", instance="replaced"}', values: '1x10 stale'}
      - {series: 'ticketing_gate_server_up{job="healthy", instance="g"}', values: '1x38 0 0'}
      - {series: 'ticketing_gate_server_errors_total{job="healthy", instance="g"}', values: '0x37 50x2'}
      - {series: 'ticketing_gate_overloaded_total{job="healthy", instance="g"}', values: '7x40'}
      - {series: 'ticketing_gate_server_up{job="gone", instance="g"}', values: '1x10 stale'}
      - {series: 'ticketing_gate_server_up{job="cut", instance="g"}', values: '0x40'}
      - {series: 'ticketing_gate_server_errors_total{job="cut", instance="g"}', values: '0+30x40'}
      - {series: 'ticketing_gate_overloaded_total{job="busy", instance="g"}', values: '0+30x40'}
      - {series: 'ticketing_gate_behind_seconds_total{job="healthy", instance="g"}', values: '0x37 10x2'}
      - {series: 'ticketing_gate_behind_seconds_total{job="cut", instance="g"}', values: '0+1x40'}
      - {series: 'ticketing_gate_behind_seconds_total{job="busy", instance="g"}', values: '0x40'}
      - {series: 'ticketing_gate_behind_seconds_total{job="starved", instance="g"}', values: '0x33 0+14x6'}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingGateAbsent", job="gone"}', value: 1}
          - {labels: '{alertname="TicketingGateBehind", job="starved"}', value: 1}
          - {labels: '{alertname="TicketingGateCannotQueue", job="cut"}', value: 1}
          - {labels: '{alertname="TicketingGateHasNoRoom", job="cut"}', value: 1}
          - {labels: '{alertname="TicketingGateOverloaded", job="busy"}', value: 1}

  - name: tokens that fall, and members that only restart or lag
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_highest_token{job="fell", instance="old"}', values: '0+100x20 stale'}
      - {series: 'ticketing_highest_token{job="fell", instance="new"}', values: '_x25 0+100x15'}
      - {series: 'ticketing_ready{job="fell", instance="new"}', values: '_x25 1x15'}
      - {series: 'ticketing_highest_token{job="replays", instance="a"}', values: '500x38 0 0'}
      - {series: 'ticketing_ready{job="replays", instance="a"}', values: '1x38 0 0'}
      - {series: 'ticketing_highest_token{job="lags", instance="leader"}', values: '20+100x40'}
      - {series: 'ticketing_highest_token{job="lags", instance="follower"}', values: '0+100x40'}
      - {series: 'ticketing_ready{job="lags", instance="follower"}', values: '1x40'}
      - {series: 'ticketing_raft_entries_lost{job="lost", instance="a"}', values: '0x39 1'}
      - {series: 'ticketing_raft_entries_lost{job="lags", instance="follower"}', values: '0x40'}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingTokenFell", job="fell"}', value: 1}
          - {labels: '{alertname="TicketingEntriesLost", job="lost"}', value: 1}

  - name: counters that were replaced by default, recovered, or the first
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_counter_info{job="replaced", instance="a", counter_id="1"}', values: '1x20 stale'}
      - {series: 'ticketing_counter_info{job="replaced", instance="a", counter_id="3"}', values: '_x25 1x15'}
      - {series: 'ticketing_counter_is_new{job="replaced", instance="a"}', values: '0x24 1x15'}
      - {series: 'ticketing_counter_info{job="recovered", instance="a", counter_id="1"}', values: '1x20 stale'}
      - {series: 'ticketing_counter_info{job="recovered", instance="a", counter_id="3"}', values: '_x25 1x15'}
      - {series: 'ticketing_counter_is_new{job="recovered", instance="a"}', values: '1x20 0x19'}
      - {series: 'ticketing_counter_info{job="first", instance="a", counter_id="1"}', values: '1x40'}
      - {series: 'ticketing_counter_info{job="first", instance="b", counter_id="1"}', values: '1x40'}
      - {series: 'ticketing_counter_is_new{job="first", instance="a"}', values: '1x40'}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingTokenFell", job="replaced"}', value: 1}

  # These two are separate, because promtool allows a query only 10,000 samples.
  - name: a standalone node that raises a restored counter
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_highest_token{job="restored", instance="old"}', values: '100+10x10 stale'}
      - {series: 'ticketing_highest_token{job="restored", instance="new"}', values: '_x15 9000+10x25'}
      - {series: 'ticketing_counter_found{job="restored", instance="new"}', values: '_x15 195x25'}
      - {series: 'ticketing_counter_raised_to{job="restored", instance="new"}', values: '_x15 9000x25'}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingTokenFell", job="restored"}', value: 1}

  - name: a standalone node that raises its own counter
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_highest_token{job="restarted", instance="a"}', values: '100+10x10 9000+10x29'}
      - {series: 'ticketing_counter_found{job="restarted", instance="a"}', values: '50x10 200x29'}
      - {series: 'ticketing_counter_raised_to{job="restarted", instance="a"}', values: '100x10 9000x29'}
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertstate="firing"}[10m])
        eval_time: 10m
        exp_samples: []

  - name: disks that stall, or have recovered
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_disk_stalled{job="stalled", instance="a"}', values: '0x39 1'}
      - {series: 'ticketing_disk_stalled{job="recovered", instance="a"}', values: '1x30 0x9'}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingDiskStalled", job="stalled"}', value: 1}

  - name: files that are damaged, or were repaired lately, at a start, or long ago
    interval: 1m
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x10'}
      - {series: 'ticketing_disk_damaged{job="damaged", instance="a"}', values: '1x10'}
      - {series: 'ticketing_disk_damage_found_total{job="lately", instance="a"}', values: '0x4 1x5'}
      - {series: 'ticketing_disk_damage_found_total{job="start", instance="a"}', values: '1x10'}
      - {series: 'process_start_time_seconds{job="start", instance="a"}', values: '0x10'}
      - {series: 'ticketing_disk_damage_found_total{job="long ago", instance="a"}', values: '1x10'}
      - {series: 'process_start_time_seconds{job="long ago", instance="a"}', values: '-7200x10'}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingFileDamaged", job="damaged"}', value: 1}
          - {labels: '{alertname="TicketingFileDamaged", job="lately"}', value: 1}
          - {labels: '{alertname="TicketingFileDamaged", job="start"}', value: 1}

  - name: key limits that differ, in a rolling restart, or between standalone nodes
    interval: 1m
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x20'}
      - {series: 'ticketing_keys_limit{job="forgotten", instance="a"}', values: '1200000x20'}
      - {series: 'ticketing_keys_limit{job="forgotten", instance="b"}', values: '65536x20'}
      - {series: 'ticketing_raft_term{job="forgotten", instance="a"}', values: '2x20'}
      - {series: 'ticketing_raft_term{job="forgotten", instance="b"}', values: '2x20'}
      - {series: 'ticketing_keys_limit{job="rolling", instance="a"}', values: '65536x10 1200000x9'}
      - {series: 'ticketing_keys_limit{job="rolling", instance="b"}', values: '65536x20'}
      - {series: 'ticketing_raft_term{job="rolling", instance="a"}', values: '2x20'}
      - {series: 'ticketing_raft_term{job="rolling", instance="b"}', values: '2x20'}
      - {series: 'ticketing_keys_limit{job="standalone", instance="a"}', values: '1000x20'}
      - {series: 'ticketing_keys_limit{job="standalone", instance="b"}', values: '2000x20'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertstate="firing", alertname="TicketingKeyLimitsDiffer"})
        eval_time: 20m
        exp_samples:
          - {labels: '{job="forgotten"}', value: 1}

  - name: clocks and codes that differ, or agree again
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_raft_member_clock_skew_seconds{job="behind", instance="a", slot="1"}', values: '-7200x40'}
      - {series: 'ticketing_raft_member_clock_skew_seconds{job="close", instance="a", slot="1"}', values: '0.4x38 5 5'}
      - {series: 'ticketing_gate_codes{job="open", instance="a"}', values: '900x40'}
      - {series: 'ticketing_gate_codes{job="open", instance="b"}', values: '0x40'}
      - {series: 'ticketing_gate_codes{job="reloads", instance="a"}', values: '900x38 950 950'}
      - {series: 'ticketing_gate_codes{job="reloads", instance="b"}', values: '900x40'}
      - {series: 'ticketing_gate_codes_stale{job="broken", instance="a"}', values: '1x40'}
      - {series: 'ticketing_gate_codes_stale{job="reloads", instance="a"}', values: '0x40'}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingClockSkew", job="behind"}', value: 1}
          - {labels: '{alertname="TicketingGateCodesDiffer", job="open"}', value: 1}
          - {labels: '{alertname="TicketingGateCodesStale", job="broken"}', value: 1}

  - name: lost packets fire the alert on elections, and restarts do not
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x80'}
      - {series: 'ticketing_raft_elections_won_total{job="lossy", instance="a"}', values: '1x4 2x2 3x72'}
      - {series: 'ticketing_raft_elections_won_total{job="lossy", instance="b"}', values: '0x5 1x74'}
      - {series: 'ticketing_raft_elections_won_total{job="re-elected", instance="a"}', values: '7x4 8 9 10x73'}
      - {series: 'ticketing_raft_elections_won_total{job="twice", instance="a"}', values: '7x4 8x75'}
      - {series: 'ticketing_raft_elections_won_total{job="twice", instance="b"}', values: '7x5 8x74'}
      # An upgrade and its rollback, in which every restart hits the leader.
      - {series: 'ticketing_raft_elections_won_total{job="rollback", instance="a"}', values: '4 4 stale 0 0 0 1 stale 0 0 0 1x69'}
      - {series: 'ticketing_raft_elections_won_total{job="rollback", instance="b"}', values: '2 2 3 stale 0 0 0 1 stale 0x71'}
      - {series: 'ticketing_raft_elections_won_total{job="rollback", instance="c"}', values: '0 0 0 1 stale 0 0 0 1 stale 0x70'}
      - {series: 'ticketing_raft_elections_won_total{job="rollback", instance="d"}', values: '5 5 5 5 6 0 0 0 0 1 0x70'}
      - {series: 'ticketing_raft_elections_won_total{job="rollback", instance="e"}', values: '1 1 1 1 1 2 0 0 0 0 1 0x69'}
      # Each pod returns at another address.
      - {series: 'ticketing_raft_elections_won_total{job="pods", instance="a"}', values: '1 1 stale'}
      - {series: 'ticketing_raft_elections_won_total{job="pods", instance="b"}', values: '0 0 1 stale'}
      - {series: 'ticketing_raft_elections_won_total{job="pods", instance="c"}', values: '0 0 0 1 stale'}
      - {series: 'ticketing_raft_elections_won_total{job="pods", instance="d"}', values: '_ _ _ 0 1x76'}
    promql_expr_test:
      - expr: count by (alertname, job) (max_over_time(ALERTS[20m]))
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TicketingFrequentElections", job="lossy"}', value: 2} # pending, and then firing
          - {labels: '{alertname="TicketingFrequentElections", job="re-elected"}', value: 2}
      - expr: ALERTS
        eval_time: 12m
        exp_samples: []

  - name: rooms that are off, have ended, or disagree with their semaphores
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_gate_server_up{job="between", instance="a"}', values: '1x40'}
      - {series: 'ticketing_gate_server_up{job="between", instance="a", room="ended"}', values: '1x10 stale'}
      - {series: 'ticketing_gate_server_up{job="early", instance="a"}', values: '1x40'}
      - {series: 'ticketing_gate_room_on{job="early", instance="a", room="typo"}', values: '0x40'}
      - {series: 'ticketing_gate_server_up{job="early", instance="a", room="typo"}', values: '0x40'}
      - {series: 'ticketing_gate_room_semaphore_missing{job="early", instance="a", room="typo"}', values: '1x40'}
      - {series: 'ticketing_gate_room_semaphore_missing{job="early", instance="b", room="typo"}', values: '1x40'}
      - {series: 'ticketing_gate_room_semaphore_missing{job="early", instance="a", room="just-listed"}', values: '_x37 1x3'}
      - {series: 'ticketing_gate_room_opens_while_off{job="early", instance="a", room="postponed"}', values: '1x40'}
      - {series: 'ticketing_gate_room_opens_while_off{job="early", instance="a", room="cured"}', values: '1x30 0x9'}
    promql_expr_test:
      - expr: count by (alertname, job, room) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingRoomHasNoSemaphore", job="early", room="typo"}', value: 1}
          - {labels: '{alertname="TicketingRoomMissesOpening", job="early", room="postponed"}', value: 1}

  - name: a gate with rooms fails once, however many it has
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_gate_server_up{job="cut", instance="a"}', values: '0x40'}
      - {series: 'ticketing_gate_server_up{job="cut", instance="a", room="rock"}', values: '0x40'}
      - {series: 'ticketing_gate_room_semaphore_missing{job="cut", instance="a", room="rock"}', values: '0x40'}
      - {series: 'ticketing_gate_server_errors_total{job="cut", instance="a", room="rock"}', values: '0+1x40'}
      - {series: 'ticketing_gate_server_errors_total{job="cut", instance="a", room="jazz"}', values: '0+1x40'}
      - {series: 'ticketing_gate_server_up{job="unreadable", instance="a"}', values: '1x40'}
      - {series: 'ticketing_gate_server_up{job="unreadable", instance="a", room="rock"}', values: '0x40'}
      - {series: 'ticketing_gate_overloaded_total{job="busy", instance="a"}', values: '0+1x40'}
      - {series: 'ticketing_gate_overloaded_total{job="busy", instance="a", room="rock"}', values: '0+1x40'}
    promql_expr_test:
      - expr: count by (alertname, job, room) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingGateHasNoRoom", job="cut"}', value: 1}
          - {labels: '{alertname="TicketingGateCannotQueue", job="cut"}', value: 1}
          - {labels: '{alertname="TicketingGateHasNoRoom", job="unreadable"}', value: 1}
          - {labels: '{alertname="TicketingGateOverloaded", job="busy"}', value: 1}

  - name: calendars and their codes that differ, or agree again
    interval: 15s
    input_series:
      - {series: 'ticketing_build_info{job="t", instance="a"}', values: '1x40'}
      - {series: 'ticketing_gate_codes{job="same", instance="a", room="presale"}', values: '900x40'}
      - {series: 'ticketing_gate_codes{job="same", instance="b", room="presale"}', values: '900x40'}
      - {series: 'ticketing_gate_codes{job="same", instance="a", room="rock"}', values: '0x40'}
      - {series: 'ticketing_gate_server_up{job="same", instance="a"}', values: '1x40'}
      - {series: 'ticketing_gate_server_up{job="same", instance="a", room="rock"}', values: '1x40'}
      - {series: 'ticketing_gate_rooms_checksum{job="same", instance="a"}', values: '7x38 8 8'}
      - {series: 'ticketing_gate_rooms_checksum{job="same", instance="b"}', values: '7x40'}
      - {series: 'ticketing_gate_rooms_stale{job="same", instance="a"}', values: '0x38 1 1'}
      - {series: 'ticketing_gate_codes{job="differ", instance="a", room="presale"}', values: '900x40'}
      - {series: 'ticketing_gate_codes{job="differ", instance="b", room="presale"}', values: '800x40'}
      - {series: 'ticketing_gate_rooms_checksum{job="differ", instance="a"}', values: '4294967295x40'}
      - {series: 'ticketing_gate_rooms_checksum{job="differ", instance="b"}', values: '4294967294x40'}
      - {series: 'ticketing_gate_rooms_stale{job="differ", instance="b"}', values: '1x40'}
      - {series: 'ticketing_gate_rooms_checksum{job="flagless", instance="a"}', values: '7x40'}
      - {series: 'ticketing_gate_server_up{job="flagless", instance="b"}', values: '1x40'}
    promql_expr_test:
      - expr: count by (alertname, job, room) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TicketingGateCodesDiffer", job="differ", room="presale"}', value: 1}
          - {labels: '{alertname="TicketingRoomsDiffer", job="differ"}', value: 1}
          - {labels: '{alertname="TicketingRoomsStale", job="differ"}', value: 1}
          - {labels: '{alertname="TicketingRoomsDiffer", job="flagless"}', value: 1}
