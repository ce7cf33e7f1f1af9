package input

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"strings"
)

// ReadPEM returns a PEM file in the form that encoding/pem expects. It accepts indented blocks, blocks joined without a line
// break, and line breaks written as \n. A file without a valid block is an *Error.
func ReadPEM(path string) ([]byte, error) {
	lines, err := readAnyLines(path) // the text between blocks may be in any encoding
	if err != nil {
		return nil, HideSecretPath(err)
	}
	breaks := strings.NewReplacer(`\r`, "", `\n`, "\n", "----------BEGIN", "-----\n-----BEGIN")
	var content []byte
	for _, line := range lines {
		text, _ := Unquote(line.Text)
		content = append(content, breaks.Replace(text)+"\n"...)
	}
	if block, _ := pem.Decode(content); block == nil {
		return nil, &Error{Path: path, Cause: "no certificate or key in PEM format (-----BEGIN ... -----END); " +
			"save text as UTF-8, and convert DER or PKCS #12 files with openssl"}
	}
	// An appended block in UTF-16 would be skipped. Zero bytes at the end hide nothing.
	if bytes.Contains(bytes.TrimRight(content, "\x00\n"), []byte{0}) {
		return nil, &Error{Path: path, Cause: unknownEncoding}
	}
	return content, nil
}

// ReadCertPool returns the certificates of a PEM file. A file without one is an *Error.
func ReadCertPool(path string) (*x509.CertPool, error) {
	content, err := ReadPEM(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(content) {
		return nil, &Error{Path: path, Cause: "no certificate in PEM format (-----BEGIN CERTIFICATE-----)"}
	}
	return pool, nil
}
