package startrule

import (
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/input"
)

func (d *decision) offer(text string, command ...string) {
	d.Choices = append(d.Choices, Note{text, command})
}

// reset returns the command for a new sale that opens at that time, in the order that the flags describe.
func (d *decision) reset(at time.Time) []string {
	command := []string{"reset", "--open-at", at.Format(time.RFC3339)}
	if d.stored.IsPublic && !d.given.Codes { // a reset without it would let a stray gate with codes start a presale
		command = append(command, "--public")
	}
	switch {
	case d.given.Shuffle:
		return append(command, "--shuffle")
	case d.door.Shuffle && d.hasNewShuffle: // otherwise the reset keeps the door's order
		return append(command, "--shuffle=false")
	}
	return command
}

// offerOpening adds the ways to get the opening that the flags describe.
func (d *decision) offerOpening(at time.Time) {
	door, opening := d.door, at.Format(time.RFC3339)
	// The door is shut by now, so nobody can claim an offer.
	waiting, inside := door.Waiting+door.Offered, door.Inside-door.Offered
	d.offer(fmt.Sprintf("to start a new sale, which removes %d waiting and %d inside, run", waiting, inside), d.reset(at)...)

	isSecondDraw := door.Shuffle && door.Waiting > 0 // the server rejects that
	if !d.hasOpened() || waiting+inside == 0 || isSecondDraw {
		return
	}
	order := ""
	if d.given.Shuffle && !door.Shuffle { // the server adds no draw once anyone waits
		order = " without a draw,"
	}
	d.offer(fmt.Sprintf("to postpone the stored sale and keep its buyers,%s run this before you resume it", order), "set", "--open-at", opening)
}

// offerStoredSale adds the ways to go on without a new opening. lost is the flag whose loss is part of the conflict, if any.
func (d *decision) offerStoredSale(lost string) {
	isClosed := d.door != nil && d.door.State == reservation.SemaphoreClosed
	switch {
	case lost == ClusterFlag: // the gate's own server then stops, and raises no alert
		d.offer(fmt.Sprintf("to go on as before, start the gate with %s again", lost))
	case lost != "" && !isClosed:
		d.offer(fmt.Sprintf("to go on as before, start the gate with %s again, and then end the alert with", lost), "pause")
	}
	switch {
	case isClosed:
		d.offer("to keep the door closed and end the alert, run", "close", "--reason", input.ShellWord(d.door.Reason))
		d.offer("to reopen the stored sale to everyone whom these flags let in, run", "resume")
	case lost != "":
		d.offer("to admit everyone through this door, run", "resume")
	default:
		d.offer("to go on with the stored sale, run", "resume")
	}
}
