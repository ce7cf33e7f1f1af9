package main

import (
	"os"
	"regexp"
	"testing"

	"github.com/ticketing-go/ticketing/bench/internal/slow"
)

func TestCIRunsEverySlowFault(t *testing.T) {
	rotation, err := os.ReadFile("rotation.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, fault := range slow.Faults {
		if !regexp.MustCompile(`(?m)^` + fault.Name + ` \d+ [1-9]`).Match(rotation) {
			t.Errorf("%s has no short form", fault.Name)
		}
	}
}
