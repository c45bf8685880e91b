// The settings of a client. The key of an app goes only to nodes with the app's authority.

package waxwing

import (
	"context"
	"crypto/tls"
	"log"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Options are the settings of a client. With WAXWING_APP, the zero value is complete.
type Options struct {
	// App replaces WAXWING_APP.
	App *App
	// Name names this program in `waxwing sessions list`. Default: PROGRAM@HOST.
	Name string
	// Nodes are gRPC addresses, which the client tries in order. Default: WAXWING_NODES, those of
	// the app in a random order, or 127.0.0.1:7400.
	Nodes []string
	// Key is a key or token. Default: WAXWING_KEY, WAXWING_KEY_FILE, or the app's key.
	Key       string
	Namespace string
	// TLS replaces WAXWING_CA, WAXWING_CLIENT_CERT and WAXWING_CLIENT_KEY.
	TLS *tls.Config
	// Linger is how long presences outlive a broken connection. 0: the node decides.
	Linger time.Duration
	// Timeout limits calls whose context has no deadline, each try to reach a node, and the wait
	// of Close for handlers. Default: 20 s.
	Timeout time.Duration
	// Traceparent returns the W3C header of a context's span, for publishes and requests.
	Traceparent func(context.Context) string
	// Logf receives failures that no call can return. Default: log.Printf.
	Logf func(format string, values ...any)
	// OnUnconfirmed runs in a goroutine when a connection ends, and up to count publishes with
	// ConfirmNone or replies of services may be lost.
	OnUnconfirmed func(count int)
	// OnConnection receives the changes of the connection between Connect and Close. It runs in a
	// goroutine, for one event at a time and in order, and may call the client.
	OnConnection func(ConnectionEvent)

	files []*fileOption
}

// timeoutMax leaves room for additions.
const timeoutMax = 100 * 365 * 24 * time.Hour

// appNodeName is the name in all certificates of an app's authority.
const appNodeName = "node.waxwing.internal"

var (
	hostName    = regexp.MustCompile(`^[\w.-]+$`)
	hostNumber  = regexp.MustCompile(`(?i)^((0x[0-9a-f]+|\d+)\.?)+$`)
	headerValue = regexp.MustCompile(`^[!-~]*$`)
)

// complete fills in the defaults.
func (o *Options) complete() (err error) {
	if o.Timeout < 0 || o.Linger < 0 {
		return ErrInvalid.with("Timeout or Linger is negative; pass 0 for the default")
	}
	if o.Timeout = either(o.Timeout, 20*time.Second); o.Timeout > timeoutMax {
		o.Timeout = timeoutMax
	}
	if o.Logf == nil {
		o.Logf = log.Printf
	}
	o.Name = strings.ToValidUTF8(either(o.Name, defaultName()), "?")
	if o.Nodes = clone(o.Nodes); len(o.Nodes) == 0 {
		nodes := either(os.Getenv("WAXWING_NODES"), os.Getenv("WAXWING_NODE"))
		o.Nodes = strings.Fields(strings.ReplaceAll(nodes, ",", " "))
	}
	for _, address := range o.Nodes {
		if !isAddress(address) {
			return ErrInvalid.with("%q is no gRPC address; write host:port", address)
		}
	}
	o.Key = either(o.Key, os.Getenv("WAXWING_KEY"))
	if file := os.Getenv("WAXWING_KEY_FILE"); o.Key == "" && file != "" {
		if err := o.readFiles(readKey, file); err != nil {
			return err
		}
		if o.Key == "" { // An empty file is like an unset variable.
			o.files = nil
		}
	}
	if o.Key = strings.TrimSpace(o.Key); !headerValue.MatchString(o.Key + o.Namespace) {
		return ErrInvalid.with("Key or Namespace has a space or a letter outside ASCII; remove it")
	}
	if o.TLS == nil {
		if err := o.readTLS(); err != nil {
			return err
		}
	}
	isConfigured := len(o.Nodes) > 0 || o.Key != "" || o.TLS != nil
	if value := appVariable(!isConfigured); o.App == nil && value != "" {
		if o.App, err = ParseApp(value); err != nil {
			return err
		}
	}
	if o.App != nil {
		return o.useApp(o.App)
	}
	if len(o.Nodes) == 0 {
		o.Nodes = []string{"127.0.0.1:7400"}
	}
	return nil
}

// defaultName returns PROGRAM@HOST, without the parts that are unknown.
func defaultName() string {
	var parts []string
	if len(os.Args) > 0 && os.Args[0] != "" {
		program := filepath.Base(os.Args[0])
		parts = append(parts, strings.TrimSuffix(program, filepath.Ext(program)))
	}
	if host, _ := os.Hostname(); host != "" {
		parts = append(parts, host)
	}
	return strings.Join(parts, "@")
}

func (o *Options) useApp(app *App) error {
	hasNodes, hasKey := len(o.Nodes) > 0, o.Key != ""
	if len(app.nodes) == 0 && !(hasNodes && hasKey) {
		return ErrInvalid.with("WAXWING_APP has no gRPC address; use the HTTP API, or set Nodes and Key")
	}
	hasCA := o.TLS != nil && (o.TLS.RootCAs != nil || hasNodes)
	if app.ca != nil && (!hasCA || hasNodes && !hasKey) {
		o.TLS = either(o.TLS, &tls.Config{}).Clone()
		o.TLS.RootCAs, o.TLS.ServerName = app.ca, appNodeName
	} else if !hasKey {
		for _, address := range o.Nodes {
			host, _, _ := net.SplitHostPort(address)
			if host != "localhost" && !net.ParseIP(host).IsLoopback() && !has(app.nodes, address) {
				return ErrInvalid.with("WAXWING_APP has ca=none, so its key is not sent to %s; "+
					"leave out the address, or set Key", address)
			}
		}
	}
	if !hasNodes {
		o.Nodes = shuffled(newRandom(), app.nodes)
	}
	if !hasKey {
		o.Key = app.key()
	}
	return nil
}

func (o *Options) readTLS() (err error) {
	ca := either(os.Getenv("WAXWING_CA"), os.Getenv("WAXWING_TLS_CA"))
	cert, key := os.Getenv("WAXWING_CLIENT_CERT"), os.Getenv("WAXWING_CLIENT_KEY")
	if ca+cert+key == "" {
		return nil
	}
	if o.TLS = new(tls.Config); ca != "" {
		err = o.readFiles(readAuthority, ca)
	}
	if err == nil && cert+key != "" {
		err = o.readFiles(readCertificate, cert, either(key, cert))
	}
	return err
}

// isAddress refuses hosts like "24000", which the system reads as an IPv4 address.
func isAddress(address string) bool {
	host, port, _ := net.SplitHostPort(address)
	number, err := strconv.ParseUint(port, 10, 16)
	isName := hostName.MatchString(host) && !hostNumber.MatchString(host)
	return err == nil && number > 0 && (isName || net.ParseIP(host) != nil)
}
