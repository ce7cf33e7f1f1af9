package paths

import (
	"slices"
	"strings"
	"testing"
)

func TestPatternsThatWouldLeaveTheDoorOpenAreRefused(t *testing.T) {
	for _, tc := range []struct {
		opts Options
		cure string
	}{
		{Options{Protect: []string{"/rock,/jazz"}}, "repeat the flag"},
		{Options{Protect: []string{`/rock\|/jazz`}}, "repeat the flag"},
		{Options{Protect: []string{"/rock|/jazz"}, UnitFlags: `--protect '/rock\|/jazz'`}, "repeat the flag"},
		{Options{Protect: []string{"/event?id=7"}}, "name only the path"},
		{Options{Protect: []string{"/event.*id=7"}}, "name only the path"},
		{Options{Protect: []string{".*[?&]add-to-cart="}}, "name the paths"},
		{Options{Protect: []string{"/event.id=7"}}, "name only the path"},
		{Options{Open: []string{"/"}}, "write /$"},
		{Options{Open: []string{"/static/", "^/.*"}}, "write /$"},
		{Options{Open: []string{"/*"}}, "write /$"},
	} {
		if _, err := Compile(tc.opts); err == nil || !strings.Contains(err.Error(), tc.cure) {
			t.Errorf("%+v: got %v; want %q", tc.opts, err, tc.cure)
		}
	}
}

func TestPatternsThatResembleMistakesAreAccepted(t *testing.T) {
	_, err := Compile(Options{
		Protect: []string{"/", "/rock|/jazz", "/event/[^,/]+/buy", "/a[,]/b", "/a[|]b", "/tickets?/", "/event[?]id=7", "/a.*b[=]7", "/a/.*/b=7"},
		Open:    []string{"/$", "GET /", "/a,/b"},
	})
	if err != nil {
		t.Error(err)
	}
}

func TestWrittenForms(t *testing.T) {
	for _, tc := range []struct {
		unitFlags      string
		received, want []string
	}{
		{`--open /a/\d+`, []string{`/a/d+`}, []string{`/a/\d+`}},
		{"--open\n  'GET /a\\.b' --rate 5/s", []string{`GET /a.b`}, []string{`GET /a\.b`}},
		{`'--open=/a\(' --open=GET\ /b\\.c`, []string{`/a(`, `GET /b\.c`}, []string{`/a\(`, `GET /b\.c`}},
		{`--open /ad --open /a\d`, []string{`/ad`, `/ad`}, []string{`/ad`, `/a\d`}},
		{`--protect /a\d --open /ad`, []string{`/ad`}, []string{`/ad`}},
		{`--open /a\d/b`, []string{`/ad`}, []string{`/ad`}},
		{`--open /a\d`, []string{`/a\d`}, []string{`/a\d`}},
	} {
		if got := writtenForms(tc.unitFlags, "--open", tc.received); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q; want %q", tc.unitFlags, got, tc.want)
		}
	}
}
