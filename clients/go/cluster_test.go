// Real nodes on loopback, with TLS, keys and rules as in production.

package waxwing

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

const appFile = `
[[app]]
name = "shop"
[[app.rule]]
pattern = "history:*"
history = "100000 5m 64MB"
`

var (
	program  = os.Getenv("WAXWING_BIN")
	lastPort atomic.Int32
)

func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "WAXWING_") {
			os.Unsetenv(name)
		}
	}
	// Systems use higher ports for outgoing connections, which could take that of a stopped node.
	lastPort.Store(int32(12000 + os.Getpid()%40*250))
	os.Exit(m.Run())
}

type node struct {
	name, grpc, peer, http, web string
	process                     *exec.Cmd
}

type cluster struct {
	*testing.T
	ctx      context.Context
	folder   string
	nodes    []*node
	variable string
	app      *App
}

func freeAddress() string {
	for {
		address := fmt.Sprint("127.0.0.1:", lastPort.Add(1))
		if listener, err := net.Listen("tcp", address); err == nil {
			listener.Close()
			return address
		}
	}
}

func newCluster(t *testing.T, size int) *cluster { return newClusterWith(t, size, appFile) }

func newClusterWith(t *testing.T, size int, appFile string) *cluster {
	if program == "" {
		t.Fatal("set WAXWING_BIN to the absolute path of the program waxwing")
	}
	t.Parallel()
	ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
	t.Cleanup(cancel)
	c := &cluster{T: t, ctx: ctx, folder: t.TempDir()}
	c.ok(os.WriteFile(filepath.Join(c.folder, "waxwing.app.toml"), []byte(appFile), 0o600))
	c.ok(os.WriteFile(filepath.Join(c.folder, "secret"), []byte(c.folder+" is the secret"), 0o600))
	for i := 0; i < size; i++ {
		c.nodes = append(c.nodes,
			&node{strconv.Itoa(i), freeAddress(), freeAddress(), freeAddress(), freeAddress(), nil})
	}
	first := c.nodes[0]
	variable, err := c.command("app", "env", "--cluster-secret-file=secret",
		"--grpc="+first.grpc, "--http="+first.http, "--pages=http://"+first.web).Output()
	c.ok(err)
	c.variable = string(variable)
	c.app, err = ParseApp(c.variable)
	c.ok(err)
	c.start(c.nodes...)
	return c
}

func (c *cluster) command(arguments ...string) *exec.Cmd {
	command := exec.CommandContext(c.ctx, program, arguments...)
	command.Dir = c.folder
	return command
}

func (c *cluster) start(nodes ...*node) {
	for _, n := range nodes {
		process := c.command("start", "--name="+n.name, "--data-dir="+n.name, "--tls-derive",
			"--secret-file=secret", "--app-file=waxwing.app.toml", "--presence-linger=30s",
			"--listen-grpc="+n.grpc, "--listen-peer="+n.peer, "--listen-http="+n.http,
			"--listen-web="+n.web, fmt.Sprint("--expect=", len(c.nodes)))
		for _, other := range c.nodes {
			if other != n {
				process.Args = append(process.Args, "--join="+other.peer)
			}
		}
		log := &strings.Builder{}
		n.process, process.Stderr = process, log
		c.ok(process.Start())
		c.Cleanup(func() {
			process.Process.Kill()
			if process.Wait(); c.Failed() {
				c.Log(log)
			}
		})
	}
	for _, n := range c.nodes {
		c.until("the nodes are linked", func() bool {
			var status struct {
				Cluster struct {
					Ready     int
					Converged bool
				}
			}
			text, _ := c.command("status", "-ojson", "--cluster-secret-file=secret",
				"--node="+n.grpc).Output()
			return json.Unmarshal(text, &status) == nil &&
				status.Cluster.Ready == len(c.nodes) && status.Cluster.Converged
		})
	}
}

func (c *cluster) stop(index int, signal syscall.Signal) {
	process := c.nodes[index].process
	c.ok(process.Process.Signal(signal))
	if err := process.Wait(); signal != syscall.SIGKILL {
		c.ok(err)
	}
}

func (c *cluster) connect(index int) *Client {
	return c.connectWith(Options{Nodes: []string{c.nodes[index].grpc}})
}

func (c *cluster) connectWith(options Options) *Client {
	c.Helper()
	if options.App = c.app; options.Logf == nil {
		options.Logf = func(string, ...any) {}
	}
	client, err := Connect(c.ctx, options)
	c.ok(err)
	c.Cleanup(func() { client.Close() })
	return client
}

func (c *cluster) ok(err error) {
	c.Helper()
	c.is(err, nil)
}

func (c *cluster) is(err, wanted error) {
	if c.Helper(); !errors.Is(err, wanted) {
		c.Fatalf("got the error %v, want %v", err, wanted)
	}
}

func (c *cluster) equal(got, wanted any) {
	if c.Helper(); fmt.Sprint(got) != fmt.Sprint(wanted) {
		c.Fatalf("got %v, want %v", got, wanted)
	}
}

func (c *cluster) until(what string, condition func() bool) {
	for c.Helper(); !condition(); time.Sleep(20 * time.Millisecond) {
		if c.ctx.Err() != nil {
			c.Fatal("not in time:", what)
		}
	}
}

// during repeats a step before, during and after an action, and returns the number of steps.
func (c *cluster) during(action func(), step func(number int) error) int {
	var steps atomic.Int64
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	result := make(chan error, 1)
	go func() {
		var err error
		for ; err == nil && ctx.Err() == nil; steps.Add(1) {
			err = step(int(steps.Load()))
		}
		result <- err
	}()
	for _, next := range []func(){action, cancel} {
		goal := steps.Load() + 20
		c.until("the steps continue", func() bool { return steps.Load() >= goal || len(result) > 0 })
		next()
	}
	c.Helper()
	c.ok(<-result)
	return int(steps.Load())
}

func (c *cluster) publish(client *Client, topic string, texts ...string) {
	c.Helper()
	for i, text := range texts {
		options := PublishOptions{Confirm: ConfirmNone}
		if i%500 == 499 || i == len(texts)-1 {
			options.Confirm = ConfirmCluster
		}
		_, err := client.PublishWith(c.ctx, topic, []byte(text), options)
		c.ok(err)
	}
}

func (c *cluster) subscribe(client *Client, topics ...string) *Subscription {
	c.Helper()
	sub, err := client.Subscribe(c.ctx, topics...)
	c.ok(err)
	return sub
}

type source interface {
	Next(context.Context) (Event, error)
}

func (c *cluster) expect(from source, wanted ...string) {
	c.Helper()
	for _, text := range wanted {
		event, err := from.Next(c.ctx)
		c.ok(err)
		c.equal(describe(event), text)
	}
}

func describe(event Event) string {
	switch event := event.(type) {
	case Message:
		return string(event.Data)
	case Gap:
		return fmt.Sprint("gap ", event.Reason, " ", event.Missing)
	case Joined:
		return "+" + event.Key
	case Changed:
		return fmt.Sprintf("~%s %d %s", event.Key, len(event.Presences), event.Presences[0].Meta)
	default:
		return "-" + event.(Left).Key
	}
}

func numbers(count int) (texts []string) {
	for i := 0; i < count; i++ {
		texts = append(texts, strconv.Itoa(i))
	}
	return texts
}
