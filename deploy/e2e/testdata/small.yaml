# Lets the production values fit on a small machine.
resources:
  requests: {cpu: 200m, memory: 128Mi}
gate:
  resources:
    requests: {cpu: 100m, memory: 64Mi}
