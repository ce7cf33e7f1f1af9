module github.com/ticketing-go/ticketing/scripts/ruleguard

go 1.27.0

toolchain go1.27.5

require github.com/quasilyte/go-ruleguard/dsl v0.3.23
