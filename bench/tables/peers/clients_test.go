package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
)

// shapeRecorder notes the connections and the depth that it is asked for.
type shapeRecorder struct {
	peer
	shape string
}

func (r *shapeRecorder) pairs(conns, depth int, _ time.Duration) (load.Result, error) {
	r.shape = fmt.Sprintf("%d × %d", conns, depth)
	return load.Result{}, nil
}

// The load generator's rate depends on its shape, which the columns do not show.
func TestTheManualExplainsTheLoadGenerator(t *testing.T) {
	manual, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n### Go\n")
	section, _, _ = strings.Cut(section, "\n#")
	for _, column := range callers() {
		var recorder shapeRecorder
		if _, err := column.run(&recorder, 0); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(section, recorder.shape+",") {
			t.Errorf("%s: the section on the Go client does not explain %s", column.name, recorder.shape)
		}
	}
}
