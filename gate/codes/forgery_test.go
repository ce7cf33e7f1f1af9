package codes

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestNoAlteredCodeIsListed(t *testing.T) {
	const code = "7K3M9QXAB2CDW4TZ"
	l := &List{Path: writeFile(t, code+"\n"), Semaphore: "door"}
	_, _, err := l.Load()
	must(t, err)
	id := ID("door", code)
	if !l.Has(id) {
		t.Fatal("the code itself is not listed")
	}
	for _, altered := range seeds.Altered(code) {
		if want := strings.EqualFold(altered, code); l.Has(ID("door", altered)) != want {
			t.Errorf("%q is listed: %v", altered, !want)
		}
	}
	for _, semaphore := range seeds.Altered("door") {
		if l.Has(ID(semaphore, code)) {
			t.Errorf("the code of the room %q is listed", semaphore)
		}
	}
	for bit := range 64 {
		if l.Has(id ^ 1<<bit) {
			t.Errorf("bit %d of an ID is ignored", bit)
		}
	}
}
