// The connections of a client's streams. Invariant: the last stream of a connection closes it.

package waxwing

import (
	"time"

	"google.golang.org/grpc"
)

const streamsMax = 32 // of a connection

type connection struct {
	*grpc.ClientConn
	address   string
	socket    *socket
	streams   map[*stream]bool
	isRetired bool // a stream has failed or has received a GoAway, so new ones use another connection
	// The node of the first welcome. A load balancer can lead later streams to other nodes.
	node            string
	hasSeveralNodes bool
}

func (conn *connection) hasRoom() bool {
	return !conn.isRetired && !conn.socket.hasGoAway.Load() && len(conn.streams) < streamsMax
}

func (conn *connection) noteNode(node string) {
	if conn.node = either(conn.node, node); conn.node != node {
		conn.isRetired, conn.hasSeveralNodes = true, true
	}
}

// isNodeAddress is false if no node or several nodes advertise the address. It may then be a load
// balancer.
func (c *Client) isNodeAddress(address string) bool {
	nodes := 0
	for _, endpoint := range c.endpoints {
		if endpoint == address {
			nodes++
		}
	}
	return nodes == 1
}

// acquireConn gives the stream a connection that may not be open yet. A repeat gets a new one.
func (c *Client) acquireConn(s *stream, limit time.Duration) (err error) {
	if s.repeat == 0 && c.isNodeAddress(s.address) {
		for i := len(c.conns) - 1; i >= 0; i-- {
			if conn := c.conns[i]; conn.address == s.address && conn.hasRoom() {
				s.conn, conn.streams[s] = conn, true
				return nil
			}
		}
	}
	conn := &connection{address: s.address, streams: map[*stream]bool{s: true}}
	followProxy := func() {
		for s := range conn.streams {
			s.followProxy()
		}
	}
	s.conn, conn.socket = conn, &socket{skipped: s.repeat, onGoAway: func() { c.spawn(followProxy) }}
	if conn.ClientConn, err = c.newConn(s.address, conn.socket, limit); err == nil {
		c.conns = append(c.conns, conn)
	}
	return err
}

func (c *Client) releaseConn(s *stream) {
	s.conn.socket.unwatch(&s.traffic)
	if delete(s.conn.streams, s); len(s.conn.streams) > 0 {
		return
	}
	var others []*connection
	for _, conn := range c.conns {
		if conn != s.conn {
			others = append(others, conn)
		}
	}
	c.conns = others
	c.unlocked(func() { s.conn.Close() })
}
