package input

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
)

// hiddenPath stands in an error for a name that may be a secret.
const hiddenPath = "(name hidden, in case it is the secret itself instead of a file's name)"

var (
	fileExtension = regexp.MustCompile(`^[^\n]*\.(pem|crt|cer|key|txt|csv|tsv|conf)$`)
	topDirectory  = regexp.MustCompile(`^/*[^/]+/`)
)

// MayBeSecret reports whether path may be a token, key or code that was given in place of its file's name.
// Any text may be, unless it exists, starts with a directory that does, or has a usual extension.
func MayBeSecret(path string) bool {
	return path != "" && !Exists(path) && !Exists(topDirectory.FindString(path)) && !fileExtension.MatchString(path)
}

// Exists reports whether path names anything, even a dangling link.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// ReadSecretLines is ReadLines for a file of tokens or keys. Its error omits a path that MayBeSecret.
func ReadSecretLines(path string) ([]Line, error) {
	lines, err := ReadLines(path)
	return lines, HideSecretPath(err)
}

// HideSecretPath removes a path that MayBeSecret from an error of package os, and returns that error.
func HideSecretPath(err error) error {
	if failure, ok := errors.AsType[*fs.PathError](err); ok && MayBeSecret(failure.Path) {
		failure.Path = hiddenPath
	}
	return err
}
