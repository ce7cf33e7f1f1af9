package presale

import "testing"

func TestOnlyTheMarkOfADoorHasADoor(t *testing.T) {
	for name, want := range map[string]string{
		"door#presale": "door", "a#b#presale": "a#b",
		"door": "", "#presale": "", "door#presale#presale": "", "door#presale0": "", "door#Presale": "", "doorpresale": "",
	} {
		door, isMark := Door(name)
		if isMark != (want != "") || (isMark && Mark(door) != name) {
			t.Errorf("%q has the door %q, %t; want %q", name, door, isMark, want)
		}
	}
}

func TestAnyOtherMessageLeavesAPresale(t *testing.T) {
	for message, want := range map[string]State{"public": Public, "": Presale, "Public": Presale, "not public": Presale} {
		if got := StateOf(message); got != want {
			t.Errorf("the message %q gives the state %d, want %d", message, got, want)
		}
	}
}
