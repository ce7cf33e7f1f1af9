package reservation

import (
	"flag"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "6") // the parallel tests mostly wait
	testenv.Clear()
	m.Run()
}
