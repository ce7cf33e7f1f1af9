package input

import (
	"crypto/x509"
	"encoding/pem"
	"strings"
)

// ReadPEM returns a PEM file in the form that encoding/pem expects. It accepts indented blocks, blocks joined without a line
// break, and line breaks written as \n. A file without a valid block is an *Error.
func ReadPEM(path string) ([]byte, error) {
	lines, err := ReadSecretLines(path)
	if err != nil {
		return nil, err
	}
	breaks := strings.NewReplacer(`\r`, "", `\n`, "\n", "----------BEGIN", "-----\n-----BEGIN")
	var content []byte
	for _, line := range lines {
		text, _ := Unquote(line.Text)
		content = append(content, breaks.Replace(text)+"\n"...)
	}
	if block, _ := pem.Decode(content); block == nil {
		return nil, &Error{Path: path, Cause: "no certificate or key in PEM format (-----BEGIN ... -----END); convert DER or PKCS #12 files with openssl"}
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
