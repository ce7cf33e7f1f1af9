package paths

import "testing"

func TestProtectWithAQueryProtectsItsPaths(t *testing.T) {
	disguises := []string{"?id=7", "?x=1&id=7", "?id=%37", "?%69d=7", "?id=07", "?id=8&id=7", "/?id=7", "?id=8", "?", ""}
	for _, source := range []string{
		`/event[?]id=7`, `/event\?id=7$`, `/event[?&]id=7`, `/event[?](.*&)?id=7(&|$)`, `/(event|gig)([?]id=7|/7)`,
		`/jazz$|/event[?]id=\d+`, `/ev[a-z]{3}([?&][a-z]+=\w*)+`, `/e(v|e|n|t|[?]id=7){4,}$`,
	} {
		requests := map[string]bool{"GET /news?id=7": true, "GET /events?id=7": true, "GET /event/poster?id=7": true, "GET /?id=7": true}
		for _, disguise := range disguises {
			requests["GET /event"+disguise] = false
			requests["POST /%45vent"+disguise] = false
		}
		t.Run(source, func(t *testing.T) { wantOpen(t, Options{Protect: []string{source}}, requests) })
	}
}

func TestProtectWithAQueryOnAnyPath(t *testing.T) {
	wantOpen(t, Options{Protect: []string{`/shop/.*[?&]add-to-cart=`}}, map[string]bool{
		"GET /shop/rock?add%2Dto-cart=7": false, "POST /shop/rock": false, "GET /blog?add-to-cart=7": true,
	})
	wantOpen(t, Options{Protect: []string{`/[?]p=7`}, Open: []string{`GET /[?]p=8$`}}, map[string]bool{
		"GET /?x&p=7": false, "GET /?p=8": true, "GET /?p=8&p=7": false, "GET /blog": true,
	})
}

func TestProtectWithAQueryCoversThePathsThatRunItsScript(t *testing.T) {
	wantOpen(t, Options{Protect: []string{`/shop\.php[?]id=7`}}, map[string]bool{
		"GET /shop.php/x?id=7": false, "GET /Shop.PHP/x/y.php/z?id=%37": false, "GET /news.php/x?id=7": true, "GET /shop.phpx/": true,
	})
}
