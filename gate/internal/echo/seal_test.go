package echo

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"
)

const code = "T3WBX7ZC4DMK9NAH"

var sealedAt = time.Unix(1_800_000_000, 0)

func keysOf(t testing.TB, secrets ...string) Keys {
	t.Helper()
	keys, err := DeriveKeys(secrets)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func sealFor(t testing.TB, keys Keys) string {
	t.Helper()
	sealed, err := Seal(Reply{Key: keys.Public(), Time: sealedAt.Unix()}, code)
	if err != nil {
		t.Fatal(err)
	}
	return sealed
}

func TestOpen(t *testing.T) {
	sealed := sealFor(t, keysOf(t, "old", "new"))
	for name, c := range map[string]struct {
		keys  Keys
		after time.Duration
		opens bool
	}{
		"the same secret":   {keysOf(t, "old"), 0, true},
		"during a rotation": {keysOf(t, "new", "old"), 0, true},
		"another secret":    {keysOf(t, "new"), 0, false},
		"a slower clock":    {keysOf(t, "old"), -time.Minute, true},
		"at the last":       {keysOf(t, "old"), 5 * time.Minute, true},
		"too late":          {keysOf(t, "old"), 5*time.Minute + time.Second, false},
		"far too early":     {keysOf(t, "old"), -time.Hour, false},
	} {
		got, opened := c.keys.Open(sealed, sealedAt.Add(c.after))
		if opened != c.opens || (got == code) != c.opens {
			t.Errorf("%s: got %q, %v", name, got, opened)
		}
	}
}

func TestSealRejectsABadKey(t *testing.T) {
	for _, key := range [][]byte{nil, []byte("short"), make([]byte, 32)} {
		_, err := Seal(Reply{Key: key}, code)
		if err == nil || strings.Contains(err.Error(), code) {
			t.Errorf("key %x: %v", key, err)
		}
	}
}

// Gates of different releases must derive the same key.
func TestTheKeyOfASecretIsFixed(t *testing.T) {
	got := base64.StdEncoding.EncodeToString(keysOf(t, "a-secret-for-tests-only").Public())
	if got != "Pq0ycgJoCWXNVjI+SqaVTYiLyfWQbGqS4nDeCoHK9XM=" {
		t.Errorf("the key is %s", got)
	}
}

func FuzzOpen(f *testing.F) {
	keys := keysOf(f, "old")
	f.Add(sealFor(f, keys))
	f.Add("")
	f.Add(strings.Repeat("A", maxSealedBytes+1))
	f.Fuzz(func(t *testing.T, text string) {
		if got, opened := keys.Open(text, sealedAt); opened && got != code {
			t.Errorf("%q opens as %q", text, got)
		}
	})
}
