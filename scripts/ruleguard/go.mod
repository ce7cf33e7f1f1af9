module github.com/ticketing-go/ticketing/scripts/ruleguard

go 1.26.0

toolchain go1.26.8

require github.com/quasilyte/go-ruleguard/dsl v0.3.23
