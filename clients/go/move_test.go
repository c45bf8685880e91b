// A rebalance on real nodes. The tests add its GoAway to the streams, and so choose the target.

package waxwing

import (
	"context"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"waxwing.invalid/waxwing/internal/pb"
)

// mover is a client with all three kinds of streams.
type mover struct {
	*cluster
	client  *Client
	service *Service
}

func newMover(t *testing.T) mover {
	c := newCluster(t, 3)
	client := c.connectWith(Options{Logf: t.Errorf})
	service, err := client.Serve(c.ctx, "echo", func(_ context.Context, m Message) ([]byte, error) {
		return m.Data, nil
	})
	c.ok(err)
	m := mover{c, client, service}
	c.ok(m.echo())
	return m
}

func (m mover) echo() error {
	_, err := m.client.Request(m.ctx, "echo", nil)
	return err
}

// streams returns those of the session, the member and the calls.
func (m mover) streams() (all []*stream) {
	m.untilLocked(m.client, "the member has one stream", func() bool {
		all = []*stream{m.client.session.newest}
		for s := range m.service.member.streams {
			all = append(all, s)
		}
		all = append(all, m.client.calls.current)
		return len(all) == 3
	})
	return all
}

// move returns the address of the stream that replaces the one with this index.
func (m mover) move(index int, target string) string {
	old := m.streams()[index]
	m.client.mu.Lock()
	old.onEvent(&pb.Event{Kind: &pb.Event_GoAway{GoAway: &pb.GoAway{Reason: "rebalance", Endpoints: []string{target}}}})
	m.client.mu.Unlock()
	m.untilLocked(m.client, "the old stream ends", func() bool { return old.isEnded })
	return m.streams()[index].address
}

func TestEachStreamMovesToItsTargetAndBack(t *testing.T) {
	m := newMover(t)
	for _, step := range [][2]int{{1, 1}, {2, 2}, {0, 2}, {1, 0}, {2, 0}, {0, 0}} {
		target := m.nodes[step[1]].grpc
		m.equal(m.move(step[0], target), target)
		m.ok(m.echo())
	}
}

func TestSlowTargetIsPreferredToOtherNodes(t *testing.T) {
	m := newMover(t)
	target := m.nodes[1]
	m.freeze(1)
	thaw := func() { _ = target.process.Process.Signal(syscall.SIGCONT) } // The move shows a failure.
	defer time.AfterFunc(2*nextAddress, thaw).Stop()
	m.equal(m.move(0, target.grpc), target.grpc)
}

func TestUnreachableTargetLosesNothing(t *testing.T) {
	m := newMover(t)
	room, err := m.client.Join(m.ctx, "room", JoinOptions{Key: "ann"})
	m.ok(err)
	sent := m.during(func() {
		for _, index := range []int{2, 1, 0} { // The client knows the other nodes only from a welcome.
			m.equal(m.move(index, freeAddress()) != m.nodes[0].grpc, true)
		}
	}, func(number int) error {
		if _, err := m.client.Publish(m.ctx, "room", []byte(strconv.Itoa(number))); err != nil {
			return err
		}
		return m.echo()
	})
	m.expect(room, numbers(sent)...)
}

func TestHelloHasNameAndCanMove(t *testing.T) {
	host, _ := os.Hostname()
	for name, wanted := range map[string]string{"": "waxwing@" + host, "billing": "billing"} {
		c, frame := newScript(t), &pb.ClientFrame{}
		c.client.options = Options{Name: name}
		c.ok(c.client.options.complete())
		s := c.resume()
		c.ok(s.openPlain(c.client.life, nil))
		c.ok(proto.Unmarshal(s.queue[len(s.queue)-1].frame, frame))
		hello := frame.Requests[0].GetHello()
		c.equal([]any{hello.Name, hello.CanMove}, []any{wanted, true})
	}
}
