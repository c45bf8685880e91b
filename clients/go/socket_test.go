package waxwing

import (
	"bytes"
	"context"
	"io"
	"math"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestSocketReportsOnlyEarlierDataAndGoAway(t *testing.T) {
	c := &cluster{T: t}
	frame := func(kind, stream byte) []byte {
		return append([]byte{0, 1, 4, kind, 0, 0, 0, 0, stream}, bytes.Repeat([]byte{goAwayFrame}, 260)...)
	}
	const pingFrame, windowFrame = 6, 8
	for _, row := range []struct {
		last                []byte
		hasBytes, hasGoAway bool
	}{{}, {frame(dataFrame, 1)[:10], true, false}, {frame(goAwayFrame, 0), false, true}} {
		all := bytes.Join([][]byte{frame(pingFrame, 0), frame(dataFrame, 3), frame(windowFrame, 1), row.last}, nil)
		for _, size := range []int{1, 7, 2000} {
			node, client := net.Pipe()
			go func() {
				node.Write(all)
				node.Close()
			}()
			s, seen := &socket{onGoAway: func() {}}, &traffic{}
			s.calls.Add(1)
			s.watch(seen)
			conn, err := s.watched(client, nil)
			for err != io.EOF {
				_, err = conn.Read(make([]byte, size))
			}
			c.equal([]bool{seen.hasBytes.Load(), s.hasGoAway.Load()}, []bool{row.hasBytes, row.hasGoAway})
		}
	}
}

func TestLargestTimeoutAllowsASlowHandshake(t *testing.T) {
	c := newCluster(t, 1)
	line, err := net.Listen("tcp", "127.0.0.1:0")
	c.ok(err)
	defer line.Close()
	go func() {
		for client, err := line.Accept(); err == nil; client, err = line.Accept() {
			client := client
			// After an overflow, gRPC would give up after a second.
			time.AfterFunc(1500*time.Millisecond, func() {
				defer client.Close()
				if node, err := net.Dial("tcp", c.nodes[0].grpc); err == nil {
					defer node.Close()
					go io.Copy(client, node)
					io.Copy(node, client)
				}
			})
		}
	}()
	client, err := Connect(c.ctx, Options{App: c.app, Nodes: []string{line.Addr().String()}, Timeout: math.MaxInt64})
	c.ok(err)
	c.ok(client.Close())
}

func TestSilentPortNamesTheLateStep(t *testing.T) {
	t.Parallel()
	c := &cluster{T: t}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	c.ok(err)
	defer silent.Close()
	options := Options{Nodes: []string{freeAddress(), silent.Addr().String()}, Timeout: 3 * time.Second}
	_, err = Connect(context.Background(), options)
	c.is(err, ErrNoNode)
	for _, reason := range []string{"connection refused", lateSteps[answerStep]} {
		c.equal(strings.Contains(err.Error(), reason), true)
	}
}

func TestStoppedNodeSuggestsARestartFirst(t *testing.T) {
	c := newCluster(t, 1)
	c.stop(0, syscall.SIGKILL)
	_, err := Connect(c.ctx, Options{App: c.app})
	c.is(err, ErrNoNode)
	c.equal(strings.Contains(err.Error(), "(the nodes may be down or restarting"), true)
}
