package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestGateCodes(t *testing.T) {
	dir := t.TempDir()
	members, list := filepath.Join(dir, "members.csv"), filepath.Join(dir, "codes.csv")
	if err := os.WriteFile(members, []byte("name\nAnn\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(wantCode int, hint, args string) string {
		t.Helper()
		code, out, errs := console{}.run(append([]string{"gate"}, strings.Fields(args)...)...)
		if code != wantCode || !strings.Contains(errs, hint) {
			t.Fatalf("%s: exit code %d, %q; want %q", args, code, errs, hint)
		}
		return out
	}
	row := regexp.MustCompile(`^code,link,reference,name\n([-\w]{19}),(.*)/\.gate/code\?to=(.*)#[-\w]{19},[-\w]{14},Ann\n$`)
	printed := row.FindStringSubmatch(run(exitGood, "add --url", "codes "+members))

	const link = " --url https://example.com/gig?a=1&b=2"
	run(exitGood, "1 new, 0 kept", "codes "+members+link+" --output "+list)
	first, _ := os.ReadFile(list)
	written := row.FindStringSubmatch(string(first))
	if printed == nil || written == nil || printed[1] == written[1] || written[2]+" "+written[3] != "https://example.com /gig%3Fa%3D1%26b%3D2" {
		t.Fatalf("printed %q, and wrote %q", printed, first)
	}

	run(exitUsage, "would invalidate", "codes "+members+" --output "+list)
	run(exitGood, "0 new, 1 kept", "codes "+list+link+" --output "+list)
	second, _ := os.ReadFile(list)
	info, err := os.Stat(list)
	if err != nil || info.Mode().Perm() != 0o600 || string(second) != string(first) {
		t.Errorf("the list is now %q: %v, %v", second, info, err)
	}

	run(exitUsage, "--url must be", "codes "+members+" --url example.com")
	run(exitUsage, "no such file", "codes "+filepath.Join(dir, "missing.csv"))
	run(exitUsage, "the path is empty", "--forward-auth --codes=")
}

func TestGateCodesKeepsWhatItOverwrites(t *testing.T) {
	for content, wantCode := range map[string]int{
		"name\nSam\n":                               exitGood,
		"code,name\n7K3M-9QXA-B2CD-W4TZ,Ann\n":      exitGood,
		"name,code\nAnn,7K3M-9QXA-B2CD-W4TZ\n":      exitUsage,
		"Voucher code\nH8RN2VEY5PGSQ6FJ\n":          exitUsage,
		"Voucher code,name\nH8RN2VEY5PGSQ6FJ,Ann\n": exitUsage,
	} {
		dir := t.TempDir()
		list := filepath.Join(dir, "list.csv")
		if err := os.WriteFile(list, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		code, _, errs := console{}.run("gate", "codes", list, "--output", list)
		files, _ := filepath.Glob(filepath.Join(dir, "*"))
		previous := files[len(files)-1] // the copy, or the list itself if it was not replaced
		kept, _ := os.ReadFile(previous)
		if code != wantCode || string(kept) != content || strings.Contains(errs, "kept as "+previous) != (code == exitGood) {
			t.Errorf("%q: exit code %d, %q; %s has %q", content, code, errs, previous, kept)
		}
	}
}
