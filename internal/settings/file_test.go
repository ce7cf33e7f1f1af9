package settings

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/input"
)

const tokenA, tokenB = "hunter2-aaaaaaaaaaaa", "hunter2-bbbbbbbbbbbb"

// loadText loads a configuration file in which $A and $B stand for tokens. The message is the error or the warnings.
func loadText(t *testing.T, content string) (s Settings, message string, err error) {
	t.Helper()
	content = strings.NewReplacer("$A", tokenA, "$B", tokenB).Replace(content)
	s, warnings, err := Load([]string{"--config", writeFile(t, "conf", content)}, []string{"HOME=/srv/shop"})
	message = strings.Join(warnings, "\n")
	if err != nil {
		message = err.Error()
	}
	if strings.Contains(message, "hunter2") {
		t.Errorf("a token appears in %q", message)
	}
	return s, message, err
}

func TestSpellingsMatchTheirCleanForm(t *testing.T) {
	describe := func(content string) string {
		s, message, _ := loadText(t, content)
		if message != "" {
			t.Errorf("%q: %s", content, message)
		}
		fields, _ := json.Marshal(s)
		return string(fields) + texts(s.Clients)
	}
	for clean, spellings := range map[string][]string{
		"max_waiters=10000": {
			"\ufeffmax_waiters = 10_000\r\n", "# shop\rMax-Waiters: '10k' # peak\r", "export TICKETING_MAX_WAITERS=10,000", "---\n[ticketing]\n; x\nmax_waiters=10000",
		},
		"grace=120\nelection_ms=1500\naudit_days=14": {"grace = 2m\nelection_ms = 1.5s\naudit_days = 2 weeks"},
		"extensions=off\nlog_format=json":            {"extensions = False\nlog_format = JSON"},
		"bind=127.0.0.1:7000":                        {"bind = tcp://127.0.0.1:7000/", "bind = 7000\nadmin_bind = 127.0.0.1\nadvertise = 127.0.0.1"},
		"":                                           {"bind = 127.0.0.1"},
		"data_dir=off":                               {`data_dir = ""`, "data_dir = # none yet", "data_dir = Off"},
		"admin_bind=":                                {"admin_bind = off", "admin_bind = None"},
		"data_dir=/srv/shop/x#1":                     {"data_dir = ~/x#1 # disk", `data_dir = "$HOME/x#1" ; disk`, "data_dir = “/srv/shop/x#1”"},
		"client_tokens=$A,$B": {
			"client_tokens = $A, $B, # two", "client_tokens: [$A,$B]", `client_tokens = ["$A", "$B"]`, "client_tokens: # two\n - $A # old\n - '$B'",
		},
		"cluster=127.0.0.1:5225,b:5225,c:5225": {
			"cluster = 127.0.0.1 b c", "cluster:\n - 127.0.0.1\n # x\n - b\n - c", "cluster = [\n'127.0.0.1',\n'b', 'c',\n]", "cluster = 127.0.0.1,\\\n b, c",
		},
	} {
		for _, spelling := range spellings {
			if got, want := describe(spelling), describe(clean); got != want {
				t.Errorf("%q:\n got %s\nwant %s", spelling, got, want)
			}
		}
	}
}

func TestAmbiguousLinesNameFileLineAndCause(t *testing.T) {
	for content, cause := range map[string]string{
		"max_waiter = 1": "did you mean max_waiters?", "log_level = debgu": "did you mean debug?", "grace = 1500ms": "whole number of seconds",
		`data_dir = "/x`: "unmatched quote", "audit_dir = off": "ambiguous", "data_dir = ${STATE}/x": "not expanded", "data_dir = ~shop/x": "absolute path",
		"cluster:\n- a\n- b": "has 2 members", "cluster = [\na,": "no closing ]", "admin_bind = on": "host:port", "[admin]": "expected key",
		"admin_token = #todo": "comment", "client_tokens = # none": "comment", `client_tokens = ""`: "empty", "client_tokens = []": "empty",
		"client_tokens = $A shop": "white space",
	} {
		_, message, err := loadText(t, "\n"+content)
		if ExitCode(err) != ExitSetting || !strings.Contains(message, "conf line 2") || !strings.Contains(message, cause) {
			t.Errorf("%q: got %q, want line 2 and %q", content, message, cause)
		}
	}
}

func TestLiteralValuesKeepTheirMeaning(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"x # disk", `"x"`, "~/x"} {
		for _, name := range []string{"x", dir} {
			if err := os.MkdirAll(filepath.Join(name, "data"), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if s, message, _ := loadText(t, "data_dir = "+dir); s.DataDir != dir || !strings.Contains(message, "line 1: using the literal path") {
			t.Errorf("%s: got %q, %q", dir, s.DataDir, message)
		}
	}
	for _, token := range []string{`"` + tokenA + `"`, "#" + tokenA} {
		if s, message, _ := loadText(t, "client_tokens = "+token); texts(s.Clients) != token || !strings.Contains(message, "conf line 1") {
			t.Errorf("%s: got %q, %q", token, texts(s.Clients), message)
		}
	}
}

func TestEnvironmentAndFlagSpellings(t *testing.T) {
	s, warnings := mustLoad(t, []string{"--audit_dir", "/a #1", "--allow-open", "true"},
		"DATA_DIR=\"/x\"\r", "CLIENT_TOKENS="+tokenA+"\n"+tokenB+"\n", "MAX_WAITER=1")
	if s.AuditDir != "/a #1" || !s.AllowOpen || s.DataDir != "/x" || texts(s.Clients) != tokenA+" "+tokenB {
		t.Errorf("got %+v", s)
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "did you mean MAX_WAITERS?") {
		t.Errorf("warnings %q, want one suggestion", warnings)
	}
	for _, c := range []struct{ args, variable, cause string }{
		{"--datadir x", "", "did you mean --data-dir?"}, {"--data-dir --allow-open", "", "needs a value"},
		{"", "CLIENT_TOKENS= ", "white space"}, {"", "CLIENT_TOKENS=#prod\n" + tokenA, "comment"},
	} {
		if _, _, err := Load(strings.Fields(c.args), []string{c.variable}); err == nil || !strings.Contains(err.Error(), c.cause) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestClientTokenFileSpellings(t *testing.T) {
	for _, c := range []struct {
		content, want string
		warnings      int
	}{
		{"\ufeff# production\r\n#eu\r\n; x\r\n// y\r\n####################\r\n\r\nT\r\n", "T - []", 0},
		{"```text\n[production]\n;eu\n//eu\ntoken name keys\n----- ---- ----\nT\n```", "T - []", 0},
		{"T #old", "T - []", 0}, {"T shop # all keys", "T shop []", 0}, {"T shop *", "T shop []", 0},
		{"T shop sale/, hold/*", "T shop [sale/ hold/]", 0}, {`T "shop" "a",b/*,c # x`, "T shop [a b/ c]", 0},
		{"T shop #chat/", "T shop [#chat/]", 1}, {"T shop a,b", "T shop [a,b]", 1},
		{"#0123456789abcde shop", "#0123456789abcde shop []", 1}, {`"T"`, `"T" - []`, 1},
	} {
		clients, warnings, err := readClients(writeFile(t, "tokens", c.content))
		if err != nil || len(warnings) != c.warnings || fmt.Sprint(texts(clients), " ", clients[0].Name, " ", clients[0].Prefixes) != c.want {
			t.Errorf("%q: got %s %v, %q, %v; want %s", c.content, texts(clients), clients, warnings, err, c.want)
		}
	}
}

func FuzzConfig(f *testing.F) {
	for _, seed := range []string{"cluster:\n- a\n- b", "client_tokens = [\n'a',\n]", "export GRACE='1m' # x", "T shop a/*, 'b' # c"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, content string) {
		var lines []input.Line
		s := input.NewScanner(strings.NewReader(content), "conf")
		for line, err := s.Next(); err == nil; line, err = s.Next() {
			lines = append(lines, line)
			if c, err := parseClient(line.Text); err == nil && clientWarning(c) == "" && c.Token.Bytes()[0] == '#' {
				t.Error("a comment became a token without a warning")
			}
		}
		values, _, err := parseConfig(lines)
		if err != nil && !strings.HasPrefix(err.Error(), "conf line ") {
			t.Errorf("error without a line: %v", err)
		}
		for name, g := range values {
			_ = rowByName(name).set(&Settings{}, plainValue(g.value)) // must not panic
		}
	})
}
