package settings

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/internal/input"
)

// Limits of tokens.
const (
	maxTokenBytes  = 256
	goodTokenBytes = input.StrongTokenBytes // shorter ones can be guessed from one recorded handshake: a warning
	maxTokens      = 1000                   // every one costs a hash at each handshake
)

// checkToken says what is wrong with a token, without repeating it.
func checkToken(t []byte) error {
	switch {
	case len(t) == 0, string(t) == `""`, string(t) == "''":
		return errors.New("token is empty")
	case len(t) > maxTokenBytes:
		return fmt.Errorf("token exceeds %d bytes", maxTokenBytes)
	}
	for i := 0; i < len(t); {
		r, n := utf8.DecodeRune(t[i:])
		if unicode.IsSpace(r) || unicode.IsControl(r) {
			return errors.New("token contains white space or a control character")
		}
		i += n
	}
	return nil
}

// Client is one token with what goes with it.
type Client struct {
	Token    Secret
	Name     string   // of whoever has the token; "-": none
	Prefixes []string // beginnings of the keys that it may use; none: all keys
	Retired  bool     // its line has the comment "# retired": the token works, but the log names who still uses it
}

// nameless is the name of clients that have none.
const nameless = "-"

// Limits of a line of CLIENT_TOKENS_FILE.
const (
	maxClientNameBytes = 32
	maxPrefixBytes     = 128 // a longer one begins no key
)

// tokenList splits CLIENT_TOKENS at commas and line breaks. Quotes are syntax only inside brackets, or around a list that
// contains spaces; anywhere else they are part of a valid token.
func tokenList(v string) []string {
	if strings.ContainsAny(v, " \t") {
		v, _ = input.Unquote(v)
	}
	bracketed := strings.HasPrefix(v, "[") && strings.HasSuffix(v, "]")
	if bracketed {
		v = input.Trim(v[1 : len(v)-1])
	}
	tokens := tokenSeparator.Split(strings.TrimSuffix(v, ","), -1)
	if bracketed {
		for i := range tokens {
			tokens[i], _ = input.Unquote(tokens[i])
		}
	}
	return tokens
}

var tokenSeparator = regexp.MustCompile(`\s*[,\r\n]\s*`)

// splitTokens reads CLIENT_TOKENS.
func splitTokens(v string) ([]Client, error) {
	var clients []Client
	for i, t := range tokenList(v) {
		s := NewSecret(t)
		if err := checkToken(s.Bytes()); err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}
		if strings.ContainsAny(v, "\r\n") && input.IsTokenComment(t) {
			return nil, fmt.Errorf("entry %d is a comment; use CLIENT_TOKENS_FILE for a list with comments", i+1)
		}
		clients = append(clients, Client{Token: s, Name: nameless})
	}
	return clients, nil
}

// RereadTokens puts CLIENT_TOKENS and what CLIENT_TOKENS_FILE holds now together, none twice: where a token stands in both,
// the file says its name and keys. Settings are not changed. On an error, which names file and line and never a token, the
// caller keeps what it has.
func (s *Settings) RereadTokens() (clients []Client, warnings []string, err error) {
	if s.ClientTokensFile != "" {
		if clients, warnings, err = readClients(s.ClientTokensFile); err != nil {
			return nil, nil, readError("CLIENT_TOKENS_FILE", err)
		}
	}
	seen := make(map[string]bool)
	for _, c := range clients {
		seen[string(c.Token.Bytes())] = true
	}
	for _, c := range s.namedTokens {
		if t := string(c.Token.Bytes()); !seen[t] {
			seen[t] = true
			clients = append(clients, c)
		}
	}
	if len(clients) > maxTokens {
		return nil, nil, &Error{Setting: "CLIENT_TOKENS", Secret: true, Allowed: fmt.Sprintf("%d tokens exceed the limit of %d", len(clients), maxTokens)}
	}
	short := 0
	for _, c := range clients {
		if len(c.Token.Bytes()) < goodTokenBytes {
			short++
		}
	}
	if short > 0 {
		warnings = append(warnings, fmt.Sprintf("%d of %d client tokens are shorter than %d bytes and can be guessed from a recorded handshake; use longer tokens, or one client's wrong token delays all others at its address", short, len(clients), goodTokenBytes))
	}
	return clients, warnings, nil
}

// ReloadTokens is RereadTokens for a SIGHUP: a bad file is logged and refused (ok false), and the old tokens stay.
func (s *Settings) ReloadTokens(log *slog.Logger) (clients []Client, ok bool) {
	clients, warnings, err := s.RereadTokens()
	if err != nil {
		log.Error("cannot reload client tokens; keeping the current ones", "error", err.Error())
		return nil, false
	}
	for _, w := range warnings {
		log.Warn(w)
	}
	retired := 0
	for _, c := range clients {
		if c.Retired {
			retired++
		}
	}
	log.Info("client tokens reloaded", "tokens", len(clients), "retired", retired)
	return clients, true
}

func (s Secret) equal(t Secret) bool { return bytes.Equal(s.Bytes(), t.Bytes()) }
