package echo

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestASealOpensOnlyWithTheExactSecretAndWithinItsLifetime(t *testing.T) {
	const secret = "a-secret-for-tests"
	keysOf := func(secret string) Keys {
		keys, err := DeriveKeys([]string{secret})
		if err != nil {
			t.Fatal(err)
		}
		return keys
	}
	sealedAt := time.Unix(1_800_000_000, 0)
	sealed, err := Seal(Reply{Key: keysOf(secret).Public(), Time: sealedAt.Unix()}, "code")
	if err != nil {
		t.Fatal(err)
	}
	opens := func(secret string, age time.Duration) bool {
		_, ok := keysOf(secret).Open(sealed, sealedAt.Add(age))
		return ok
	}
	seeds.Only(t, "the secret", secret, func(secret string) bool { return opens(secret, 0) })
	for _, age := range []time.Duration{-301 * time.Second, -300 * time.Second, 300 * time.Second, 301 * time.Second} {
		if got := opens(secret, age); got != (age.Abs() <= 5*time.Minute) {
			t.Errorf("at the age of %v: opened %t", age, got)
		}
	}
}
