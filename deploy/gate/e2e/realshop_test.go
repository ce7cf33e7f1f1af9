//go:build pretix || shops

package e2e

import (
	"fmt"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

func loaded(p *webdriver.Page, selector string) {
	p.Await(fmt.Sprintf("document.readyState === 'complete' && document.querySelector(%q)", selector))
}

func fill(p *webdriver.Page, selector, value string) {
	loaded(p, selector)
	p.Eval(fmt.Sprintf("(e => { e.value = %q; e.dispatchEvent(new Event('change', {bubbles: true})) })(document.querySelector(%q))", value, selector), nil)
}
