dependencies:
  - name: openssl
  - name: socket
  - name: uri
