package reservation

import (
	"encoding/json"
	"maps"
	"testing"
)

const usualLookup = `{"keys":{"a":"free","b,:{}":"held","é":"queued"}}` + "\n"

func TestAUsualLookupIsPlain(t *testing.T) {
	if entries, ok := plainEntries(usualLookup); !ok || len(entries) != 3 {
		t.Errorf("%v, %v", entries, ok)
	}
}

func FuzzLookupsDecodeAsJSON(f *testing.F) {
	f.Add(usualLookup)
	for _, keys := range []string{
		``, `"`, `"a"`, `"a":"`, `"a":"free","`, `"a":"free","a":"held"`, `"a\"b":"free"`, `"\u0061":"free"`, "\"\xff\":\"free\"", "\"\t\":\"free\"",
		`"a": "free"`, `"a":1,"b":"free"`, `"a":"free"},"more":{"b":"held"`, `"":""`,
	} {
		f.Add(`{"keys":{` + keys + "}}\n")
	}
	f.Add(`{}`)
	f.Fuzz(func(t *testing.T, body string) {
		var want struct{ Keys map[string]KeyState }
		wantErr := json.Unmarshal([]byte(body), &want)
		var found lookupBody
		err := found.unmarshal([]byte(body))
		got := map[string]KeyState{}
		for _, entry := range found.entries {
			got[entry.key] = entry.state
		}
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("got the error %v, want %v", err, wantErr)
		}
		if err == nil && (!maps.Equal(got, want.Keys) || found.complete() != (want.Keys != nil)) {
			t.Errorf("got %v, want %v", got, want.Keys)
		}
	})
}
