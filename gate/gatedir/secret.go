package gatedir

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// SecretSources tells an operator where a gate gets a secret that it did not generate.
const SecretSources = "--secret-file or TICKETING_GATE_SECRET; the Debian package has it in /etc/ticketing/gate-secret"

// shopKeyAdvice follows any advice to give up a secret.
const shopKeyAdvice = "A shop that has a key then needs the new one (`ticketing gate shop-key`)"

// The errors of [Dir.CheckSecret].
var (
	ErrOtherSecret   = errors.New("the gate lacks the secret that signed the tickets of the recovered queue")
	ErrUnknownSecret = errors.New("the recovered directory does not record which secret signed its tickets")
)

// SplitSecrets splits a list of secrets at its commas. The first signs tickets.
func SplitSecrets(list string) []string {
	secrets := strings.Split(list, ",")
	for i, secret := range secrets {
		secrets[i] = strings.TrimSpace(secret)
	}
	return secrets
}

// Fingerprint identifies a secret without revealing it.
func Fingerprint(secret string) string {
	// The prefix matters: HMAC replaces a long key with its plain hash, which could therefore sign tickets.
	sum := sha256.Sum256([]byte("ticketing gate secret fingerprint\n" + secret))
	return hex.EncodeToString(sum[:])
}

// LacksSecret reports whether d is known to lack the secret that signed the tickets at the gate's last start.
func (d Dir) LacksSecret() bool {
	stored, _, err := input.ReadToken(d.file(SecretFile))
	if err != nil {
		return true
	}
	state, _ := d.ReadState() // a damaged state has no fingerprint
	return state.SecretFingerprint != "" && !hasSecret(stored, state.SecretFingerprint)
}

// CheckLostSecret returns an error if the gate's own server has a queue, but d has no secret for its tickets. It must precede
// EnsureSecret.
func (d Dir) CheckLostSecret() error {
	if !d.HasServerState() || input.Exists(d.file(SecretFile)) {
		return nil
	}
	return fmt.Errorf("%q is missing, and with a new secret all waiting buyers lose their places. "+
		"Restore that file, or give the gate its former secret (%s). If that is lost, write the output of `openssl rand -hex 32` "+
		"to the file. Buyers then join at the back, behind their former places. %s", d.file(SecretFile), SecretSources, shopKeyAdvice)
}

// CheckSecret returns nil unless this is the first start after a recovery. given is the operator's list of secrets, or "" if the gate
// uses that of d. The error is ErrOtherSecret if the waiters' tickets would become invalid, and ErrUnknownSecret, which is only a
// warning, if they might. CheckSecret changes nothing, and must precede EnsureSecret.
func (d Dir) CheckSecret(given string) error {
	isAsked := input.Exists(d.file(CheckSecretFile))
	if !isAsked && (d.Exists() || !storelayout.IsRecovered(d.Server)) {
		return nil
	}
	state, err := d.ReadState() // a damaged state has no fingerprint
	switch {
	case errors.Is(err, fs.ErrPermission):
		return err
	case given == "" && !isAsked:
		return fmt.Errorf("%s: %w, because only a server was recovered. %s. Or give the gate its former secret (%s). "+
			"If that is lost, give it a new one, and every buyer loses their place. %s", d.Path, ErrOtherSecret, recoverAdvice, SecretSources, shopKeyAdvice)
	case given == "":
		return d.checkStoredSecret(state.SecretFingerprint)
	case state.SecretFingerprint == "":
		return d.checkWithoutFingerprint(given)
	case !hasSecret(given, state.SecretFingerprint):
		return d.otherSecret()
	}
	return nil
}

func (d Dir) checkStoredSecret(fingerprint string) error {
	if !input.Exists(d.file(SecretFile)) {
		return d.otherSecret()
	}
	stored, _, err := input.ReadToken(d.file(SecretFile))
	switch {
	case err != nil:
		return err
	case fingerprint == "":
		return fmt.Errorf("%w. If the former gate was given a secret (%s), stop this one now, and give it the same",
			ErrUnknownSecret, SecretSources)
	case !hasSecret(stored, fingerprint):
		return d.otherSecret()
	}
	return nil
}

// checkWithoutFingerprint serves directories of 1.6.0 and earlier. Their SecretFile proves no other secret wrong, because the operator
// may have supplied one since it was generated.
func (d Dir) checkWithoutFingerprint(given string) error {
	stored, _, err := input.ReadToken(d.file(SecretFile))
	if err == nil && slices.Contains(SplitSecrets(given), stored) {
		return nil
	}
	return fmt.Errorf("%w. If this gate has another one, stop it now: every buyer who returns loses their place", ErrUnknownSecret)
}

func (d Dir) otherSecret() error {
	advice := "Give it the former secret (" + SecretSources + ")"
	if !d.LacksSecret() {
		advice = fmt.Sprintf("That secret is in %s, so give it that one (%s)", d.file(SecretFile), SecretSources)
	}
	return fmt.Errorf("%w, so every buyer would lose their place. %s. To change it, list both, as NEW,OLD. If it is lost, delete %s and "+
		"start again. Buyers then join at the back, so purge each semaphore before you resume it. %s",
		ErrOtherSecret, advice, d.file(CheckSecretFile), shopKeyAdvice)
}

func hasSecret(list, fingerprint string) bool {
	return slices.ContainsFunc(SplitSecrets(list), func(secret string) bool { return Fingerprint(secret) == fingerprint })
}
