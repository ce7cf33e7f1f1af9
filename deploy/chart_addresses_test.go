package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func memberAddresses(count int, domain string, port int) string {
	var addresses []string
	for slot := range count {
		addresses = append(addresses, fmt.Sprintf("ticketing-%d.ticketing.%s:%d", slot, domain, port))
	}
	return strings.Join(addresses, ",")
}

// renderNotes returns NOTES.txt, which `helm template` prints only as part of an object.
func renderNotes(t *testing.T, values string) string {
	t.Helper()
	dir := copyChart(t, t.TempDir())
	write(t, dir+"/templates/notes.yaml", `{kind: Notes, metadata: {name: all}, text: {{ include "ticketing/templates/NOTES.txt" . | toJson }}}`)
	notes, _ := at(renderObjects(t, dir, values, "--namespace=shop")["Notes/all"], "text").(string)
	return notes
}

// A client that has only the Service cannot leave a frozen member.
func TestChartNotesListEveryMember(t *testing.T) {
	locks := memberAddresses(5, "shop.svc.example.net", 5225)
	api := memberAddresses(5, "shop.svc.example.net", 5290)
	for values, servesAPI := range map[string]bool{"http: false": false, "http: true": true, "gate: {replicas: 1}": true} {
		words := strings.Fields(renderNotes(t, "members: 5\nclusterDomain: example.net\n"+values))
		if !slices.Contains(words, locks) || slices.Contains(words, api) != servesAPI {
			t.Errorf("with %s, the notes are: %s", values, words)
		}
	}
}
