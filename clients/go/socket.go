// The connection below gRPC. gRPC tries one IP address after another, and shows neither a GOAWAY
// nor the bytes of an incomplete message. So the client dials, and reads the headers of the frames.

package waxwing

import (
	"context"
	"encoding/binary"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
)

const (
	dataFrame, goAwayFrame = 0, 7
	writeBytes             = 128 << 10 // for each system call
)

// The steps of a try.
const (
	lookupStep = iota
	tcpStep
	answerStep
)

var lateSteps = [...]string{
	lookupStep: "the name lookup has not finished in time",
	tcpStep:    "no TCP connection in time",
	answerStep: "no answer in time, although the port accepts connections",
}

// socket describes the first connection of a grpc.ClientConn. gRPC's goroutines write it.
type socket struct {
	// skipped IP addresses move to the end of the list. A repeat starts at another one, because the
	// kernel of a frozen node still accepts connections.
	skipped  int
	onGoAway func()

	step                 atomic.Int32
	isWatched, hasGoAway atomic.Bool
	calls                atomic.Uint32 // streams and queries that have begun

	mu       sync.Mutex
	watchers map[*traffic]bool
}

// traffic shows a stream that its node is alive. The answer to a ping can wait behind the bytes of
// earlier calls. Later calls show nothing, because a proxy may send them to another node.
type traffic struct {
	earlierCalls atomic.Uint32 // before the oldest unanswered ping
	hasBytes     atomic.Bool
}

func (s *socket) watch(t *traffic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watchers == nil {
		s.watchers = map[*traffic]bool{}
	}
	t.earlierCalls.Store(s.calls.Load())
	s.watchers[t] = true
}

func (s *socket) unwatch(t *traffic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.watchers, t)
}

// noteData takes bytes of a stream. The calls have the streams 1, 3, 5 and so on.
func (s *socket) noteData(stream uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for t := range s.watchers {
		if stream/2 < t.earlierCalls.Load() {
			t.hasBytes.Store(true)
		}
	}
}

func (s *socket) lateStep() error { return ErrNoNode.with("%s", lateSteps[s.step.Load()]) }

// newConn returns a connection that opens in the background.
func (c *Client) newConn(address string, s *socket, limit time.Duration) (*grpc.ClientConn, error) {
	security, dial := grpc.WithInsecure(), func(ctx context.Context, _ string) (net.Conn, error) {
		return s.watched(s.dial(ctx, address))
	}
	if c.options.TLS != nil {
		security, dial = grpc.WithTransportCredentials(watchedTLS{credentials.NewTLS(c.options.TLS), s}), s.dial
	}
	return grpc.Dial("passthrough:///"+address, security, grpc.WithContextDialer(dial),
		grpc.WithNoProxy(), grpc.WithDisableRetry(),
		grpc.WithWriteBufferSize(writeBytes),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: limit}),
		// Without fixed windows, gRPC estimates the bandwidth with a ping for nearly each frame.
		grpc.WithInitialWindowSize(windowBytes), grpc.WithInitialConnWindowSize(windowBytes),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(frameBytesMax)))
}

// dial connects to the first IP address of the host that accepts a connection.
func (s *socket) dial(ctx context.Context, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	s.step.Store(tcpStep)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conns, failures := make(chan net.Conn), make(chan error, len(ips))
	try := func(ip string) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(ip, port))
		if err != nil {
			failures <- err
			return
		}
		select {
		case conns <- conn:
		case <-ctx.Done():
			conn.Close()
			failures <- ctx.Err()
		}
	}
	for started, failed := 0, 0; failed < len(ips); {
		if started < len(ips) {
			go try(ips[(s.skipped+started)%len(ips)])
			started++
		}
		select {
		case conn := <-conns:
			s.step.Store(answerStep)
			return conn, nil
		case err = <-failures:
			failed++
		case <-time.After(nextAddress):
		}
	}
	return nil, err
}

func (s *socket) watched(conn net.Conn, err error) (net.Conn, error) {
	if err != nil || s.isWatched.Swap(true) {
		return conn, err
	}
	return &watchedConn{Conn: conn, socket: s}, nil
}

type watchedTLS struct {
	credentials.TransportCredentials
	socket *socket
}

func (t watchedTLS) ClientHandshake(
	ctx context.Context, name string, tcp net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := t.TransportCredentials.ClientHandshake(ctx, name, tcp)
	conn, err = t.socket.watched(conn, err)
	return conn, info, err
}

type watchedConn struct {
	net.Conn
	socket                    *socket
	header                    [9]byte
	headerLength, payloadLeft int
}

func (w *watchedConn) Read(buffer []byte) (int, error) {
	length, err := w.Conn.Read(buffer)
	for rest := buffer[:length]; len(rest) > 0; {
		if skipped := least(w.payloadLeft, len(rest)); skipped > 0 {
			w.payloadLeft, rest = w.payloadLeft-skipped, rest[skipped:]
			if w.header[3] == dataFrame {
				w.socket.noteData(binary.BigEndian.Uint32(w.header[5:]))
			}
			continue
		}
		copied := copy(w.header[w.headerLength:], rest)
		w.headerLength, rest = (w.headerLength+copied)%len(w.header), rest[copied:]
		if w.headerLength == 0 {
			w.payloadLeft = int(binary.BigEndian.Uint32(w.header[:]) >> 8)
			if w.header[3] == goAwayFrame && !w.socket.hasGoAway.Swap(true) {
				w.socket.onGoAway()
			}
		}
	}
	return length, err
}
