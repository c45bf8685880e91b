package waxwing

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
)

// connections counts the open TCP connections to the gRPC port of the first node.
func (c *cluster) connections() int {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		c.Skip("needs /proc/net/tcp")
	}
	const established = "01"
	return strings.Count(string(table), fmt.Sprintf(":%04X %s ", netip.MustParseAddrPort(c.nodes[0].grpc).Port(), established))
}

// serveAtOnce starts the services echo0, echo1 and so on.
func (c *cluster) serveAtOnce(client *Client, count int) []*Service {
	echo := func(_ context.Context, m Message) ([]byte, error) { return m.Data, nil }
	services, results := make([]*Service, count), make(chan error, count)
	for i := range services {
		go func(i int) {
			var err error
			services[i], err = client.Serve(c.ctx, fmt.Sprint("echo", i), echo)
			results <- err
		}(i)
	}
	for range services {
		c.ok(<-results)
	}
	return services
}

func TestStreamsShareConnectionsToAdvertisedAddresses(t *testing.T) {
	c := newCluster(t, 1)
	for _, row := range []struct {
		host                  string
		services, connections int
	}{{"127.0.0.1", 2, 1}, {"localhost", 2, 4}, {"127.0.0.1", 31, 2}} {
		client := c.connectWith(Options{Nodes: []string{strings.Replace(c.nodes[0].grpc, "127.0.0.1", row.host, 1)}})
		c.subscribe(client, "news")
		services := c.serveAtOnce(client, row.services)
		_, err := client.Request(c.ctx, "echo0", nil)
		c.ok(err)
		c.until(fmt.Sprint(row, ", at first ", c.connections()), func() bool { return c.connections() == row.connections })
		c.ok(services[1].Drain(c.ctx))
		_, err = client.Request(c.ctx, "echo0", nil)
		c.ok(err)
		c.ok(client.Close())
		c.until("all connections are closed", func() bool { return c.connections() == 0 })
	}
}

func TestUnreadStreamStallsNoOtherStream(t *testing.T) {
	c := newCluster(t, 1)
	client := c.connect(0)
	c.subscribe(client, "news")
	c.serveAtOnce(client, 1)
	client.mu.Lock()
	client.session.newest.isHolding, client.session.newest.heldBytes = true, 2*heldBytesMax
	client.mu.Unlock()
	publisher := c.connect(0)
	for sent, text := 0, strings.Repeat("x", 256<<10); sent < 2*windowBytes; sent += len(text) {
		c.publish(publisher, "news", text)
		_, err := client.Request(c.ctx, "echo0", nil)
		c.ok(err)
	}
	client.mu.Lock()
	defer client.mu.Unlock()
	client.session.newest.deliver()
	c.equal(len(client.conns), 1)
}
