// Package script builds gate.js, which makes a storefront's calls wait for their turn, from the
// JavaScript modules in its directory.
package script

import (
	"embed"
	"strings"
)

//go:embed *.js
var files embed.FS

// modules are the files of gate.js, each after those that it imports.
var modules = []string{
	"gate", "unsent", "schedule", "layer", "writing", "announcer", "clock", "figure", "dialog",
	"activity", "admission", "order", "response", "fetch", "xhr", "handover", "main",
}

// tighten drops the spaces around the most common operators.
var tighten = strings.NewReplacer(" = ", "=", " => ", "=>", " === ", "===", " !== ", "!==", " && ", "&&", " || ", "||")

// Source is the text of gate.js.
var Source = []byte("// Makes a storefront's calls wait for their turn. See docs/STOREFRONTS.md of Ticketing.\n" + Join(files, modules))

// Join makes one classic script of the modules, which then share a scope. A page runs that before its own scripts, whereas it
// would defer a module. Comments and indentation are left out. Each import must be one line, and no string may contain "; // ",
// or an operator of tighten with its spaces.
// A module that own lacks is taken from this package.
func Join(own embed.FS, modules []string) string {
	var script strings.Builder
	script.WriteString("\"use strict\";\n(() => {\n")
	for _, name := range modules {
		source, err := own.ReadFile(name + ".js")
		if err != nil {
			source, _ = files.ReadFile(name + ".js") // cannot fail
		}
		for line := range strings.Lines(string(source)) {
			line = strings.TrimSpace(line)
			if statement, _, hasComment := strings.Cut(line, "; // "); hasComment {
				line = statement + ";"
			}
			if !isOmitted(line) {
				script.WriteString(tighten.Replace(strings.TrimPrefix(line, "export ")) + lineEnd(line))
			}
		}
	}
	script.WriteString("})();\n")
	return script.String()
}

// lineEnd leaves out the line feeds that mean nothing, because a crowd loads the waiting page's script with each page.
func lineEnd(line string) string {
	needsNone := strings.HasSuffix(line, ";") || strings.HasSuffix(line, "{") || line == "}"
	if needsNone && !strings.Contains(line, "//") {
		return ""
	}
	return "\n"
}

func isOmitted(line string) bool {
	first, _, _ := strings.Cut(line, " ")
	switch first {
	case "", "import", "//", "*", "*/":
		return true
	case "/**":
		_, code, _ := strings.Cut(line, "*/")
		return code == ""
	}
	return false
}
