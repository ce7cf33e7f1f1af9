package supervisor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/loadterms"
	"github.com/ticketing-go/ticketing/internal/pause"
)

// The running gates of a door on a cluster answer a roll call with a tag that identifies their secrets. The leader lists each tag
// for a few seconds. If it cannot be asked, a gate starts without the comparison.

const (
	// tagDigits is how many hexadecimal digits of a secret's fingerprint a tag has, and tagSecrets is the most secrets in a tag.
	tagDigits, tagSecrets = 12, 8
	tagSeparator          = "."

	// departurePatience is how long the tag of a gate that is being replaced may remain listed.
	departurePatience = predecessorPatience + loadterms.RollCallWindow
	// rollCallPeriod separates two log lines about different secrets, and two attempts at a server or door that lacks a roll call.
	rollCallPeriod = time.Minute

	sameSecretAdvice = "give all gates the same secret (" + gatedir.SecretSources + "). " +
		"To change it, follow docs/GATE-DEPLOYMENT.md#change-the-secret, or first stop all gates of the door"
)

// ErrOtherSecret means that the running gates of the door and this one would reject each other's tickets.
var ErrOtherSecret = errors.New("another gate of this door runs with a different secret, so buyers would lose their places at each change of gate; " +
	sameSecretAdvice)

// secretTag identifies secrets without revealing them. The one that signs tickets comes first.
func secretTag(secrets []string) string {
	var parts []string
	for _, secret := range secrets[:min(len(secrets), tagSecrets)] {
		parts = append(parts, gatedir.Fingerprint(secret)[:tagDigits])
	}
	return strings.Join(parts, tagSeparator)
}

// agree reports whether the gates with two tags accept each other's tickets.
func agree(a, b string) bool {
	first, second := strings.Split(a, tagSeparator), strings.Split(b, tagSeparator)
	return slices.Contains(first, second[0]) && slices.Contains(second, first[0])
}

// isOutsider reports whether gates run, and none has a secret of tag. A gate that shares one is part of a rotation, or of the cure
// for gates that differ already.
func isOutsider(tag string, running []string) bool {
	own := strings.Split(tag, tagSeparator)
	for secret := range strings.SplitSeq(strings.Join(running, tagSeparator), tagSeparator) {
		if slices.Contains(own, secret) {
			return false
		}
	}
	return len(running) > 0
}

// doors returns the semaphores of this gate.
func (s *Supervisor) doors() []string {
	if !s.cfg.Rooms {
		return []string{s.cfg.Semaphore}
	}
	rooms, _ := roomNames(s.cfg.Calendar, time.Now()) // the room reports a file that it cannot read
	return rooms
}

// callRoll sends tag to the first of doors that exists, which is the same at all gates with one calendar. It returns the tags there,
// and the doors that are worth another call.
func (s *Supervisor) callRoll(ctx context.Context, doors []string, tag string) (running, rest []string) {
	ctx, cancel := context.WithTimeout(ctx, serverPatience)
	defer cancel()
	for i, door := range doors {
		running, err := s.Client.Gates(ctx, door, tag)
		switch {
		case err == nil, errors.Is(err, reservation.ErrIndeterminate):
			return running, doors[i:]
		case !errors.Is(err, reservation.ErrUnknownSemaphore):
			return nil, nil
		}
	}
	return nil, nil
}

// keepsItsSecret reports whether the last start signed with the same secret on a cluster. Such a restart makes nothing worse.
func (s *Supervisor) keepsItsSecret() bool {
	return s.change.HasSameServer && s.state.SecretFingerprint == gatedir.Fingerprint(s.CookieSecrets[0])
}

// compareSecrets returns ErrOtherSecret if this gate must not join the running ones. It changes nothing.
func (s *Supervisor) compareSecrets(ctx context.Context) error {
	if s.own != nil || s.keepsItsSecret() {
		return nil
	}
	tag, doors := secretTag(s.CookieSecrets), s.doors()
	for range departurePatience / loadterms.Interval {
		if running, _ := s.callRoll(ctx, doors, ""); !isOutsider(tag, running) {
			return nil
		}
		if !pause.For(loadterms.Interval, ctx.Done()) {
			return ctx.Err()
		}
	}
	return UsageError{ErrOtherSecret}
}

// previewSecrets is compareSecrets for a check. It only warns if the other gate may be the one that a restart replaces.
func (s *Supervisor) previewSecrets(ctx context.Context) error {
	running, _ := s.callRoll(ctx, s.doors(), "")
	if !isOutsider(secretTag(s.CookieSecrets), running) {
		return nil
	}
	signedLast := func(tag string) bool {
		signer, _, _ := strings.Cut(tag, tagSeparator)
		return s.change.HasSameServer && strings.HasPrefix(s.state.SecretFingerprint, signer)
	}
	if s.dir != nil && !s.keepsItsSecret() && !slices.ContainsFunc(running, signedLast) {
		return s.compareSecrets(ctx)
	}
	s.cfg.Warnf("a gate of this door runs with a different secret, and a start may fail unless it replaces that gate; %s", sameSecretAdvice)
	return nil
}

// answerRollCalls runs until ctx ends. A gate that serves never stops because of another's secret.
func (s *Supervisor) answerRollCalls(ctx context.Context) {
	tag := secretTag(s.CookieSecrets)
	differs := func(other string) bool { return !agree(tag, other) }
	var running, doors []string
	var discord time.Duration // for how long another gate has differed
	for elapsed := time.Duration(0); pause.For(loadterms.Interval, ctx.Done()); elapsed += loadterms.Interval {
		if elapsed%rollCallPeriod == 0 {
			doors = s.doors()
		}
		running, doors = s.callRoll(ctx, doors, tag)
		discord += loadterms.Interval
		if !slices.ContainsFunc(running, differs) {
			discord = 0
		}
		if discord%rollCallPeriod == departurePatience {
			s.cfg.Log.Error("the gates have different secrets", "error", ErrOtherSecret)
		}
	}
}
