apiVersion: v1
kind: Config
current-context: sandbox
contexts:
  - {name: sandbox, context: {cluster: sandbox, user: admin}}
users:
  - {name: admin, user: {token: "TOKEN"}}
clusters:
  - {name: sandbox, cluster: {server: "https://10.200.0.1:6443", certificate-authority: certificates/apiserver.crt}}
