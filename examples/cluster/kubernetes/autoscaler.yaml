# This needs Prometheus, and an adapter that offers the metrics of pods, such as prometheus-adapter with this rule:
#
#   - seriesQuery: manes_host_attempts{namespace!="",pod!=""}
#     resources: { overrides: { namespace: { resource: namespace }, pod: { resource: pod } } }
#     metricsQuery: max by (<<.GroupBy>>) (avg_over_time(<<.Series>>{<<.LabelMatchers>>}[2m]))
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: manes
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: StatefulSet, name: manes }
  minReplicas: 3
  # Only enrolled hosts get work, so enrol more before you raise this number.
  maxReplicas: 6
  metrics:
    - type: Pods
      pods:
        metric: { name: manes_host_attempts }
        # This suits agents that mostly wait for models. Agents that compute need a number near that of the cores.
        target: { type: AverageValue, averageValue: "500" }
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 600
      policies: [{ type: Pods, value: 1, periodSeconds: 300 }]
