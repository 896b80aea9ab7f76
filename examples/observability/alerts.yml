groups:
  - name: tserf
    rules:
      - alert: NodeFailed
        expr: max(tserf_members{state="failed"}) > 0
        annotations: { summary: "{{ $value }} nodes have failed: tserf members -status=failed" }
      - alert: AgentUnreachable
        expr: up{job="tserf"} == 0
        for: 1m
      - alert: ServiceDown
        expr: tserf_service_up == 0
        annotations:
          { summary: "{{ $labels.service }} is down on {{ $labels.instance }}: tserf uptime" }
      - alert: NodeWarning
        expr: max by (node, name) (tserf_cluster_node_warning) == 1
        annotations:
          { summary: "{{ $labels.name }} needs attention on {{ $labels.node }}: tserf status" }
      - alert: RolloutFailed
        # The counter appears with the first failure, which increase() alone would miss.
        expr: >-
          increase(tserf_handler_counts_total{handler=~"deploy|config-push",what="failed"}[10m]) > 0
          or (tserf_handler_counts_total{handler=~"deploy|config-push",what="failed"}
          unless tserf_handler_counts_total offset 10m)
        annotations: { summary: "a rollout from {{ $labels.instance }} has failed: tserf history" }
      - alert: HandlerFails
        expr: increase(tserf_handler_results_total{result!="succeeded"}[5m]) > 0 or tserf_handler_problem == 1
        annotations:
          { summary: "{{ $labels.handler }} is failing on {{ $labels.instance }}: tserf handlers" }
      - alert: MessagesDropped
        expr: sum by (instance, what) (increase(tserf_dropped_total[5m])) > 0
        annotations:
          {
            summary: "{{ $labels.instance }} is dropping {{ $labels.what }}: see docs/reference/metrics.md",
          }
      - alert: NodeOverloaded
        expr: tserf_health_score > 0
        for: 5m
