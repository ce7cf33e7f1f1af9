dependencies:
  - name: net-http
  - name: openssl
  - name: socket
  - name: uri
