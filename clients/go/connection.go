// Events of the session's connection. One goroutine at a time reports them, so they stay in order.

package waxwing

const connectionEventsMax = 1000 // that wait for the callback; a further one replaces the oldest

// ConnectionChange is the kind of a ConnectionEvent.
type ConnectionChange string

const (
	Disconnected ConnectionChange = "disconnected" // the client tries all nodes, and calls wait
	Reconnected  ConnectionChange = "reconnected"  // follows Disconnected
	Moved        ConnectionChange = "moved"        // without a break: a drain, a rebalance or a proxy's GOAWAY
)

// ConnectionEvent is the argument of Options.OnConnection.
type ConnectionEvent struct {
	Change ConnectionChange
	Node   string // the lost node for Disconnected, and otherwise the new one
	Err    error  // the cause of Disconnected
}

func (c *Client) reportConnection(change ConnectionChange, s *stream) {
	if c.options.OnConnection == nil || c.isClosed {
		return
	}
	event, session := ConnectionEvent{Change: change, Node: s.welcome.Node}, &c.session
	if change == Disconnected {
		if event.Err = s.failure; event.Err == nil {
			event.Err = ErrNoNode.with("the node has closed the connection")
		}
	}
	if session.events = append(session.events, event); len(session.events) > connectionEventsMax {
		shift(&session.events)
	}
	c.spawn(func() {
		for !session.isReporting && len(session.events) > 0 {
			next := shift(&session.events)
			session.isReporting = true
			c.callBack("OnConnection", func() { c.options.OnConnection(next) })
			session.isReporting = false
		}
	})
}
