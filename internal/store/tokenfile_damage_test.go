package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestAnEmptiedDirectoryGetsItsTokenFileBack(t *testing.T) {
	tokens := openLeasedTokens(t)
	for range 2 {
		must(t, os.RemoveAll(filepath.Join(tokens.dir, lockName)), os.Remove(filepath.Join(tokens.dir, singleName)))
		damage, err := tokens.Repair()
		must(t, err)
		reserved, lease, err := ReadTokenFile(tokens.dir)
		if damage == nil || reserved != tokens.now.Reserved || lease != time.Minute {
			t.Errorf("after the damage %v, the file has token %d and a lease of %v: %v", damage, reserved, lease, err)
		}
	}
}

func TestAnotherEmptyDirectoryGetsNoTokenFile(t *testing.T) {
	tokens := openLeasedTokens(t)
	must(t, os.RemoveAll(tokens.dir), os.Mkdir(tokens.dir, 0o700))
	if _, err := tokens.Repair(); !errors.Is(err, ErrBeyondRepair) || exists(tokens.dir, singleName) {
		t.Errorf("the check returned %v", err)
	}
}

func TestNoFlippedBitChangesTheCounterOrTheLease(t *testing.T) {
	tokens := openLeasedTokens(t)
	intact, err := os.ReadFile(filepath.Join(tokens.dir, singleName))
	must(t, err)
	dir := t.TempDir()
	for bit := range 8 * len(intact) {
		flipped := slices.Clone(intact)
		flipped[bit/8] ^= 1 << (bit % 8)
		must(t, os.WriteFile(filepath.Join(dir, singleName), flipped, 0o600))
		reserved, lease, err := ReadTokenFile(dir)
		if err == nil && (reserved != tokens.now.Reserved || lease != time.Minute) {
			t.Errorf("%q is accepted", flipped)
		}
		if err != nil && !errors.Is(err, errNewerVersion) {
			wantRemedy(t, string(flipped), err, replaceTokenFile)
		}
	}
}

// Without its checksum, a higher counter would pass for that of a later start.
func TestARunningNodeRepairsACounterThatDamageHasRaised(t *testing.T) {
	tokens := openLeasedTokens(t)
	must(t, edit(filepath.Join(tokens.dir, singleName), `"reserved":1`, `"reserved":3`))
	_, err := tokens.Repair()
	must(t, err)
	if reserved, _, err := ReadTokenFile(tokens.dir); reserved != tokens.now.Reserved {
		t.Errorf("tokens up to %d are reserved: %v", reserved, err)
	}
}

func TestTokenFilesWithAndWithoutAChecksumOpen(t *testing.T) {
	const fields = `{"version":1,"starts":3,"reserved":3145731,"longest_lease_ns":60000000000,"sequence":"000102030405060708090a0b0c0d0e0f"`
	for _, content := range []string{fields + "}\n", fields + `,"crc32":2993298880}` + "\n"} {
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, singleName), []byte(content), 0o600))
		if reserved, lease, err := ReadTokenFile(dir); reserved != 3145731 || lease != time.Minute {
			t.Errorf("%s has token %d and a lease of %v: %v", content, reserved, lease, err)
		}
	}
}

func TestARecoveryNamesTheFileThatIsAtFault(t *testing.T) {
	tokens, log := openLeasedTokens(t).dir, t.TempDir()
	migrated(t, log)
	must(t, edit(filepath.Join(tokens, singleName), `"reserved":1`, `"reserved":3`), os.Remove(filepath.Join(log, standaloneName, identityName)))
	for dir, want := range map[string]string{tokens: "single.json: malformed: its checksum", log: "it has no raft/identity.json"} {
		if _, err := OpenSource(dir); !errors.Is(err, ErrNoState) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAShortageOfDescriptorsNeitherBeginsNorEndsARepair(t *testing.T) {
	tokens := openLeasedTokens(t)
	repair := func() error { return errors.Join(tokens.Repair()) }
	must(t, withSpareDescriptors(t, 0, repair))

	obstacle := filepath.Join(tokens.dir, singleName+".new-repair")
	must(t, os.Mkdir(obstacle, 0o700))
	must(t, os.Remove(filepath.Join(tokens.dir, singleName)))
	_, pending := tokens.Repair()
	if err := withSpareDescriptors(t, 0, repair); pending == nil || !errors.Is(err, pending) {
		t.Errorf("after the failure %v, the check returns %v", pending, err)
	}

	must(t, os.Remove(obstacle))
	_, err := tokens.Repair()
	must(t, err)
	must(t, withSpareDescriptors(t, 0, repair))
}
