package ticket

import (
	"hash"
	"runtime"
	"sync"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

const currentSecret, formerSecret = "a-secret-for-tests-only", "the-secret-before-that-one"

func signerOf(t *testing.T, semaphore string, secrets ...string) *Signer {
	t.Helper()
	s, err := NewSigner(Options{Semaphore: semaphore, Secrets: secrets})
	gatetest.Must(t, err)
	return s
}

func TestNoAlteredTicketIsValid(t *testing.T) {
	s := signerOf(t, "door", currentSecret, formerSecret)
	for _, secret := range []string{currentSecret, formerSecret} {
		valid := signerOf(t, "door", secret).Sign(Visitor{1, 2, 3})
		gatetest.Equal(t, "the ticket is valid", s.Read([]string{CookieName + "=" + valid}).Valid, true)

		raw, err := cookieEncoding.DecodeString(valid)
		gatetest.Must(t, err)
		// The decoder skips line breaks, and the last character has four bits that encode nothing.
		forgeries := append(seeds.Altered(valid), valid[:9]+"\r\n"+valid[9:])
		for _, altered := range seeds.Altered(raw) {
			forgeries = append(forgeries, cookieEncoding.EncodeToString(altered))
		}
		for _, forged := range forgeries {
			_, verified := s.Verify(forged)
			if verified || s.Read([]string{CookieName + "=" + forged}).Valid {
				t.Fatalf("%q passes for %q", forged, valid)
			}
		}
	}
}

func TestATicketDependsOnEveryBitOfItsSecretAndRoom(t *testing.T) {
	valid := signerOf(t, "door", currentSecret).Sign(Visitor{1, 2, 3})
	for _, secret := range seeds.Flipped(currentSecret) {
		_, verified := signerOf(t, "door", secret).Verify(valid)
		gatetest.Equal(t, "valid with the secret "+secret, verified, false)
	}
	for _, semaphore := range seeds.Altered("door") {
		_, verified := signerOf(t, semaphore, currentSecret).Verify(valid)
		gatetest.Equal(t, "valid in the room "+semaphore, verified, false)
	}
	_, verified := signerOf(t, "door").Verify(valid)
	gatetest.Equal(t, "valid without a secret", verified, false)
}

// yieldingHash lets the other goroutines run in the middle of each signature.
type yieldingHash struct{ hash.Hash }

func (h yieldingHash) Write(b []byte) (int, error) {
	runtime.Gosched()
	return h.Hash.Write(b)
}

func TestConcurrentRequestsShareASigner(t *testing.T) {
	s := signerOf(t, "door", currentSecret)
	keyed := s.keys[0].New
	s.keys[0] = &sync.Pool{New: func() any { return yieldingHash{keyed().(hash.Hash)} }}
	var requests sync.WaitGroup
	for id := range uint64(8) {
		requests.Go(func() { // ends after its rounds
			for serial := range uint64(1000) {
				want := Visitor{ID: id, Serial: serial}
				if got, _ := s.Verify(s.Sign(want)); got != want {
					t.Errorf("got %v, want %v", got, want)
					return
				}
			}
		})
	}
	requests.Wait()
}
