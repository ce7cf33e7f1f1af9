package input

import (
	"cmp"
	"errors"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	grouped  = regexp.MustCompile(`^(\d+(_\d+)+|[1-9]\d{0,2}([,' \x{a0}\x{202f}]\d{3})+)$`)
	nonDigit = regexp.MustCompile(`\D`)
	decimal  = regexp.MustCompile(`^\d{1,40}(\.\d{1,9})?$`)
	// 1.000 is one in some countries and a thousand in others.
	ambiguous = regexp.MustCompile(`^[1-9]\d{0,2}\.\d{3}$`)
	withUnit  = regexp.MustCompile(`^\+?([^A-Za-z]+)([A-Za-z]*)$`)

	oneTerm      = regexp.MustCompile(`[\d.]+ ?[a-z]+`)
	severalTerms = regexp.MustCompile(`^\+?(` + oneTerm.String() + ` ?){2,}$`)
)

// A lower-case m is left out: it means milli or minutes as often as million.
var multipliers = map[string]int64{"": 1, "k": 1e3, "K": 1e3, "M": 1e6, "Ki": 1 << 10, "Mi": 1 << 20}

const day = 24 * time.Hour

var timeUnits = map[string]time.Duration{
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": day, "day": day, "w": 7 * day, "week": 7 * day,
}

// Count parses a non-negative whole number such as 10000, 10_000, 10,000, 10k, 1.5M or 64Ki.
func Count(s string) (uint64, bool) {
	parts := withUnit.FindStringSubmatch(Trim(s))
	if parts == nil {
		return 0, false
	}
	return scale(parts[1], multipliers[parts[2]])
}

// SetCount parses the value of a flag as a Count, or as hexadecimal after 0x.
func SetCount[T int | uint64](value *T, s string) error {
	n, ok := Count(s)
	if !ok {
		var err error
		n, err = strconv.ParseUint(s, 0, 64)
		ok = err == nil
	}
	if !ok || T(n) < 0 {
		return errors.New("must be a whole number, such as 10000 or 10k")
	}
	*value = T(n)
	return nil
}

// Duration parses a non-negative duration such as 30s, 1m30s, 2 min, 90 days or 1 d 12 h. A lone number counts in unit, or is
// rejected if unit is 0.
func Duration(s string, unit time.Duration) (time.Duration, bool) {
	s = strings.ToLower(Trim(s))
	if d, err := time.ParseDuration(s); err == nil {
		return d, d >= 0
	}
	if !severalTerms.MatchString(s) {
		return durationTerm(s, unit)
	}
	var sum time.Duration
	for _, term := range oneTerm.FindAllString(s, -1) {
		d, ok := durationTerm(term, unit)
		sum += d
		if !ok || sum < 0 {
			return 0, false
		}
	}
	return sum, true
}

// durationTerm parses one number and its optional unit.
func durationTerm(s string, unit time.Duration) (time.Duration, bool) {
	parts := withUnit.FindStringSubmatch(s)
	if parts == nil {
		return 0, false
	}
	if name := parts[2]; name != "" {
		unit = cmp.Or(timeUnits[name], timeUnits[strings.TrimSuffix(name, "s")])
	}
	n, ok := scale(parts[1], int64(unit))
	return time.Duration(n), ok && time.Duration(n) >= 0
}

// scale multiplies exactly. It fails if factor is 0 or the product is not a uint64.
func scale(number string, factor int64) (uint64, bool) {
	number = Trim(number)
	if grouped.MatchString(number) {
		number = nonDigit.ReplaceAllString(number, "")
	}
	if factor == 0 || !decimal.MatchString(number) || ambiguous.MatchString(number) {
		return 0, false
	}
	n, _ := new(big.Rat).SetString(number)
	n.Mul(n, big.NewRat(factor, 1))
	return n.Num().Uint64(), n.IsInt() && n.Num().IsUint64()
}
