# Traefik before three gates with --shop. The one on port 8082 is reserved for admitted buyers and
# webhooks. Copy this file and traefik-routes.yml to /etc/traefik/, and change the addresses and the
# webhook's path. For TLS, add `http: {tls: {}}` to `web`, and a certificate. Behind a CDN, add
# trustedIPs as in docs/CDN.md.

entryPoints:
  web:
    address: 127.0.0.1:8000
  # Serves the page that retries while no gate is up.
  busy:
    address: 127.0.0.1:8079

providers:
  file:
    filename: /etc/traefik/traefik-routes.yml

global:
  checkNewVersion: false
  sendAnonymousUsage: false
