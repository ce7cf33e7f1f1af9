package cli

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/internal/autotoken"
	"github.com/ticketing-go/ticketing/internal/input"
)

// countFlag is a non-negative integer flag that also accepts forms such as 10,000 and 10k.
type countFlag[T int | uint64] struct{ value *T }

// Set implements pflag.Value.
func (f countFlag[T]) Set(s string) error { return input.SetCount(f.value, s) }

// String implements pflag.Value.
func (f countFlag[T]) String() string { return fmt.Sprint(*f.value) }

// Type implements pflag.Value.
func (countFlag[T]) Type() string { return "int" }

// tokenFlag is a countFlag that also accepts auto.
type tokenFlag struct {
	countFlag[uint64]
	auto *bool
}

// Set implements pflag.Value.
func (f tokenFlag) Set(s string) error {
	*f.auto = autotoken.Is(s)
	if *f.auto {
		return nil
	}
	return f.countFlag.Set(s)
}

// wholeSeconds is a flag that counts seconds and accepts a unit.
type wholeSeconds uint64

// Set implements pflag.Value.
func (f *wholeSeconds) Set(s string) error {
	n, err := parseWholeSeconds(s)
	*f = wholeSeconds(n)
	return err
}

// String implements pflag.Value.
func (f *wholeSeconds) String() string { return strconv.FormatUint(uint64(*f), 10) }

// Type implements pflag.Value.
func (*wholeSeconds) Type() string { return "seconds" }

func parseWholeSeconds(s string) (uint64, error) {
	d, ok := input.Duration(s, time.Second)
	if !ok || d%time.Second != 0 || d/time.Second > math.MaxUint32 {
		return 0, errors.New("must be a whole number of seconds, such as 30, 30s or 2m")
	}
	return uint64(d / time.Second), nil
}
