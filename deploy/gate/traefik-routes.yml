# The routes that belong to traefik.yml.

http:
  routers:
    # The waiting page's own requests, and the checks.
    gate:
      entryPoints: [web, gates]
      rule: PathPrefix(`/.gate/`)
      middlewares: [next-gate]
      service: gates

    # The check's verdict selects one of the two child routers.
    shop:
      entryPoints: [web]
      rule: PathPrefix(`/`)
      middlewares: [check]
    shop-open:
      parentRefs: [shop]
      rule: Header(`Ticketing-Gate`, `open`)
      service: shop
    shop-private:
      parentRefs: [shop]
      rule: Header(`Ticketing-Gate`, `private`)
      middlewares: [private]
      service: shop

  middlewares:
    check:
      forwardAuth:
        address: http://127.0.0.1:8079/.gate/check
        trustForwardHeader: false
        preserveLocationHeader: true
        authResponseHeaders: [Ticketing-Gate]
        maxResponseBodySize: 1048576
    # Keeps a shared cache from serving a protected page to those who wait. Traefik can only replace the shop's header, so this
    # is its strictest form.
    private:
      headers:
        customResponseHeaders:
          Cache-Control: private, no-store
    next-gate:
      retry:
        attempts: 4

  services:
    gates:
      loadBalancer:
        servers:
          - url: http://127.0.0.1:8080
          - url: http://127.0.0.1:8081
        passiveHealthCheck:
          failureWindow: 2s
          maxFailedAttempts: 1
        serversTransport: gates
    shop:
      loadBalancer:
        servers:
          - url: http://127.0.0.1:8345

  serversTransports:
    gates:
      forwardingTimeouts:
        dialTimeout: 2s
