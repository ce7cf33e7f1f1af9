package shop_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/ticketing-go/ticketing/examples/shop/bot"
)

const cookieName = "buyer"

// What the shop tells a buyer.
const (
	noticeUnknownSeat = "That seat does not exist."
	noticeTaken       = "Someone else was faster. Please choose other seats."
	noticeOtherCart   = "Your cart holds different seats, chosen in another window. Please check it."
	noticeExpired     = "Your cart expired, and you were not charged."
	noticeCartGone    = "Your seats are no longer held, and you were not charged."
	noticeFewStanding = "Not that many standing tickets are left, and you were not charged."
	noticeNoCookie    = "This shop needs cookies. Please allow them, and try again."
	noticeRemoved     = "The organizer removed you from the sale."
)

// buyerID returns a buyer's name in the database and in the IDs of its reservations.
func buyerID(b *bot.Bot) string {
	sum := sha256.Sum256([]byte(saleName + "\n" + b.Cookie))
	return hex.EncodeToString(sum[:16])
}

// A visitor is a bot that a test steers.
type visitor struct {
	*bot.Bot
	t testing.TB
}

func newVisitor(t testing.TB, urls ...string) visitor { return visitor{bot.New(0, urls, 0), t} }

func (v visitor) do(action string, seats ...int) bot.View {
	ctx, cancel := context.WithTimeout(v.t.Context(), patience)
	defer cancel()
	return v.Send(ctx, action, seats)
}

func (v visitor) expect(stage, message, action string, seats ...int) {
	v.t.Helper()
	if got := v.do(action, seats...); got.Stage != stage || got.Notice != message {
		v.t.Fatalf("%s %v: got %+v, want stage %q and notice %q", action, seats, got, stage, message)
	}
}

func (v visitor) await(stage, action string, seats ...int) {
	v.t.Helper()
	eventually(v.t, fmt.Sprintf("stage %q", stage), func() bool { return v.do(action, seats...).Stage == stage })
}
