# Traefik 3.6 or later asks two gates (`ticketing gate --forward-auth`) about each request for a shop. Copy this file and
# traefik-routes.yml to /etc/traefik/ and change the addresses. For TLS, add `http: {tls: {}}` to `web`, and a certificate.
# Behind a CDN, add trustedIPs as in docs/CDN.md.

entryPoints:
  web:
    address: 127.0.0.1:8000
  # forwardAuth takes one address. This entry point spreads its checks over the gates, and must stay on loopback.
  gates:
    address: 127.0.0.1:8079
    forwardedHeaders:
      trustedIPs: [127.0.0.1/32]

providers:
  file:
    filename: /etc/traefik/traefik-routes.yml

global:
  checkNewVersion: false
  sendAnonymousUsage: false
