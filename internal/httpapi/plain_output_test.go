package httpapi

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

func FuzzPlainHeld(f *testing.F) {
	for _, text := range []string{"a", "<&>", "", `"`, `\`, "a b", "\n", "é", "\u2028", "\xff", "\x7f"} {
		f.Add(text, "", "k", int64(0))
		f.Add("id", text, "", int64(time.Millisecond))
		f.Add("id", "", "k,"+text, int64(30*time.Minute-1))
	}
	f.Fuzz(func(t *testing.T, id, semaphore, keys string, expiresIn int64) {
		result := Result{Outcome: Held, Serial: 7, Token: 1<<64 - 1, Semaphore: semaphore, ExpiresIn: time.Duration(expiresIn)}
		if keys != "" {
			result.Keys = strings.Split(keys, ",")
		}
		_, body := describeReservation(id, &result)
		var want bytes.Buffer
		if err := huma.DefaultJSONFormat.Marshal(&want, body); err != nil {
			t.Fatal(err)
		}
		got := plainHeld(body)
		onlyLetters := strings.Trim(id+semaphore+keys, "adik,") == ""
		if got == nil && !onlyLetters {
			return
		}
		if !bytes.Equal(got, want.Bytes()) {
			t.Errorf("got %q, want %q", got, &want)
		}
	})
}
