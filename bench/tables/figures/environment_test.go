package main

import (
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

func TestMain(m *testing.M) {
	testenv.Clear()
	m.Run()
}
