package php

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "copy the shared part of signature.php into the WooCommerce plugin")

// TestPluginHasTheVerifiersSharedPart keeps one source for the check of signatures. WordPress loads the plugin as a single file.
func TestPluginHasTheVerifiersSharedPart(t *testing.T) {
	const pluginFile = "../deploy/woocommerce/ticketing-gate.php"
	plugin, copied := readSharedPart(t, pluginFile)
	_, source := readSharedPart(t, "signature.php")
	if *rewrite {
		must(t, os.WriteFile(pluginFile, []byte(strings.Replace(plugin, copied, source, 1)), 0o600))
		return
	}
	if copied != source {
		t.Error("the plugin differs from signature.php; run go test ./php -run SharedPart -rewrite")
	}
}

func readSharedPart(t *testing.T, path string) (file, part string) {
	content, err := os.ReadFile(path)
	must(t, err)
	part = regexp.MustCompile(`(?s)// The shared part begins\..*// The shared part ends\.`).FindString(string(content))
	if part == "" {
		t.Fatalf("%s has no shared part", path)
	}
	return string(content), part
}
