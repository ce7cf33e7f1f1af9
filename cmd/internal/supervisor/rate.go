package supervisor

import (
	"time"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// grantsPerMinute returns 0 if the rate is unlimited or invalid.
func grantsPerMinute(rate string) float64 {
	grants, per, err := input.Rate(rate, locktable.MaxSemaphoreRate)
	if err != nil || grants == 0 {
		return 0
	}
	return float64(grants) * time.Minute.Seconds() / per.Seconds()
}

func sameRate(a, b string) bool { return grantsPerMinute(a) == grantsPerMinute(b) }
