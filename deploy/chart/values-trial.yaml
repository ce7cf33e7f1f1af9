# A trial on one small node. Do not use these values for a sale.
bootstrap: true
antiAffinity: false
http: true
storage:
  size: 1Gi
resources:
  requests: {cpu: 50m, memory: 128Mi}
env:
  # A busy laptop would cause elections with the default.
  ELECTION_MS: 1000
gate:
  resources:
    requests: {cpu: 50m, memory: 64Mi}
