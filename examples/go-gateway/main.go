// A WebSocket gateway whose users join rooms, see who is there, and resume. It reads WAXWING_APP.
// Connect to /rooms/ROOM?user=ann&tab=ID&since=POSITION. A real gateway authenticates the user.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/gorilla/websocket"
	"waxwing.invalid/waxwing"
)

type gateway struct{ client *waxwing.Client }

func (g gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	socket, err := new(websocket.Upgrader).Upgrade(w, r, nil)
	if err != nil {
		return // Upgrade has answered.
	}
	defer socket.Close()
	socket.SetReadLimit(1 << 20)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	topic, query, position := r.URL.Path, r.URL.Query(), ""
	type frame map[string]any
	send := func(f frame) {
		socket.SetWriteDeadline(time.Now().Add(30 * time.Second))
		if f["position"] = position; socket.WriteJSON(f) != nil {
			cancel()
		}
	}
	user := waxwing.JoinOptions{Key: query.Get("user"), ID: query.Get("tab"), Since: query.Get("since")}
	room, err := g.client.Join(ctx, topic, user)
	if err != nil {
		send(frame{"type": "error", "text": err.Error()})
		return
	}
	defer room.Leave(5 * time.Second) // A user who reloads the page stays listed.
	people := func() (keys []string) {
		for _, person := range room.People() {
			keys = append(keys, person.Key)
		}
		return keys
	}
	position = room.Position(topic)
	send(frame{"type": "people", "people": people()})

	failures := make(chan error)
	go func() {
		defer cancel()
		confirmed := waxwing.PublishOptions{Confirm: waxwing.ConfirmCluster}
		for _, text, err := socket.ReadMessage(); err == nil; _, text, err = socket.ReadMessage() {
			if _, err := g.client.PublishWith(ctx, topic, text, confirmed); err != nil {
				select {
				case failures <- err:
				case <-ctx.Done():
				}
			}
		}
	}()
	for events := room.Events(ctx); ; {
		select {
		case err := <-failures:
			send(frame{"type": "error", "text": err.Error()})
		case next, ok := <-events:
			if next.Err != nil {
				send(frame{"type": "error", "text": next.Err.Error()})
			}
			if !ok || next.Err != nil {
				return
			}
			switch position = next.Position; event := next.Event.(type) {
			case waxwing.Message:
				send(frame{"type": "message", "text": string(event.Data)})
			case waxwing.Joined:
				send(frame{"type": "joined", "user": event.Key})
			case waxwing.Left:
				send(frame{"type": "left", "user": event.Key})
			case waxwing.Gap:
				send(frame{"type": "gap", "people": people()})
			}
		}
	}
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: gateway HOST:PORT")
	}
	client, err := waxwing.Connect(context.Background(), waxwing.Options{})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe(os.Args[1], http.StripPrefix("/rooms/", gateway{client})))
}
