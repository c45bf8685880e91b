// The files of the key and the certificates. The client reads them for each connection, and keeps
// the last good content of each.

package waxwing

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
)

// fileOption is an option that comes from files.
type fileOption struct {
	paths   []string
	read    func(o *Options, paths []string) error // changes nothing if it fails
	failure string                                 // of the last read
}

// readFiles sets an option, and remembers its files. A pipe can be read only once.
func (o *Options) readFiles(read func(*Options, []string) error, paths ...string) error {
	if err := read(o, paths); err != nil {
		return err
	}
	if areFiles(paths) {
		for i, path := range paths {
			if absolute, err := filepath.Abs(path); err == nil { // The program may change its folder.
				paths[i] = absolute
			}
		}
		o.files = append(o.files, &fileOption{paths: paths, read: read})
	}
	return nil
}

func areFiles(paths []string) bool {
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			return false
		}
	}
	return true
}

func (c *Client) rereadFiles() {
	for _, file := range c.options.files {
		var failure string
		if !areFiles(file.paths) {
			failure = "can't find the file " + strings.Join(file.paths, " or ")
		} else if err := file.read(&c.options, file.paths); err != nil {
			failure = strings.TrimPrefix(err.Error(), "waxwing: ")
		}
		if failure != "" && failure != file.failure {
			c.warn("%s; the client keeps the last good content", failure)
		}
		file.failure = failure
	}
}

func readKey(o *Options, paths []string) error {
	text, err := os.ReadFile(paths[0])
	if err != nil {
		return ErrInvalid.with("WAXWING_KEY_FILE: %w", err)
	}
	key := strings.TrimSpace(string(text))
	if key == "" && o.Key != "" {
		return ErrInvalid.with("WAXWING_KEY_FILE: %s is empty", paths[0])
	}
	if !headerValue.MatchString(key) {
		return ErrInvalid.with("WAXWING_KEY_FILE: %s has a space or a letter outside ASCII", paths[0])
	}
	o.Key = key
	return nil
}

func readAuthority(o *Options, paths []string) error {
	if o.TLS.ServerName == appNodeName { // The app's authority has replaced the file.
		return nil
	}
	pem, err := os.ReadFile(paths[0])
	if err != nil {
		return ErrInvalid.with("WAXWING_CA: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return ErrInvalid.with("WAXWING_CA: %s has no certificate in PEM format", paths[0])
	}
	o.TLS.RootCAs = pool
	return nil
}

func readCertificate(o *Options, paths []string) error {
	pair, err := tls.LoadX509KeyPair(paths[0], paths[1])
	if err != nil {
		return ErrInvalid.with("WAXWING_CLIENT_CERT and WAXWING_CLIENT_KEY: %w", err)
	}
	o.TLS.Certificates = []tls.Certificate{pair}
	return nil
}
