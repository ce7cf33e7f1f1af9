version: "2"

linters:
  default: none
  enable:
    - errcheck
    - errorlint
    - gocritic
    - godox
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unparam
    - unused
  settings:
    errcheck:
      exclude-functions:
        - (io.Closer).Close # of what was only read, or has failed already
        - (net.Conn).Close
        - (net.Listener).Close
        - (*net.TCPListener).Close
        - fmt.Fprint # to standard output and error: there is nobody to tell
        - fmt.Fprintf
        - fmt.Fprintln
    gocritic:
      disable-all: true
      enabled-checks: [ruleguard]
      settings:
        ruleguard:
          failOn: all
          rules: ${base-path}/scripts/ruleguard/rules.go
    godox:
      keywords: [TODO, FIXME, XXX, HACK]
    revive:
      rules:
        - name: exported
          arguments: [disable-stuttering-check]
        - name: package-comments
    nolintlint:
      require-explanation: true
      require-specific: true
  exclusions:
    rules:
      - path: _test\.go
        linters:
          - errcheck # a test that goes on after a failed close or write fails at its own check
          - unparam # table-like calls name all arguments, also those that never differ

formatters:
  enable:
    - gofmt
