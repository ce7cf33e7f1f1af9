package webdriver

import "net/url"

// LogIn opens a page that asks for Basic credentials, as a user does who enters password at the prompt. WebDriver cannot reach
// that prompt, so it first loads the site's /icon.svg with the credentials in the URL.
func (p *Page) LogIn(address, password string) {
	p.t.Helper()
	site, err := url.Parse(address)
	if err != nil {
		p.t.Fatal(err)
	}
	icon := url.URL{Scheme: site.Scheme, User: url.UserPassword("operator", password), Host: site.Host, Path: "/icon.svg"}
	p.Load(icon.String())
	p.Load(address)
}
