// A chat over plain HTTP: go run chat.go NAME
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

// Each node has a port for applications, and one that streams messages.
var (
	nodes   = []string{"http://127.0.0.1:7402", "http://127.0.0.1:7412", "http://127.0.0.1:7422"}
	streams = []string{"http://127.0.0.1:7404", "http://127.0.0.1:7414", "http://127.0.0.1:7424"}
)

const topic = "/v1/topics/history:chat"

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go run chat.go NAME")
		os.Exit(64)
	}
	name := os.Args[1]
	online := fmt.Sprintf("%s/presence/%s/%d", topic, url.PathEscape(name), os.Getpid())
	go func() {
		for ; ; time.Sleep(10 * time.Second) {
			report(send("PUT", online+"?ttl=30s", ""))
		}
	}()
	go follow(nodes, topic+"/presence", showPeople)
	go follow(streams, "/v1/events?topic=history:chat&since=10", func(message event) {
		fmt.Println(message.data)
	})
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		report(send("POST", topic+"/publish?confirm=cluster", name+": "+lines.Text()))
	}
	report(send("DELETE", online, ""))
}

func report(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

// send tries one node after the other. It never publishes a message twice.
func send(method, path, body string) (failure error) {
	client := http.Client{Timeout: 5 * time.Second}
	for _, node := range nodes {
		response, err := client.Do(newRequest(context.Background(), method, node+path, body))
		if err != nil {
			var network *net.OpError
			hasConnected := !errors.As(err, &network) || network.Op != "dial"
			if method == "POST" && hasConnected {
				return fmt.Errorf("the message may or may not have been published: %w", err)
			}
			failure = err
			continue
		}
		answer, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode < 300 {
			return nil
		}
		failure = fmt.Errorf("%s: %s", response.Status, answer)
		// A draining node refuses requests, and sends this header.
		if response.StatusCode != 503 || response.Header.Get("Retry-After") == "" {
			return failure
		}
	}
	return failure
}

func newRequest(ctx context.Context, method, address, body string) *http.Request {
	request, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))
	if err != nil {
		panic(err) // an address in `nodes` or `streams` is wrong
	}
	if token := os.Getenv("WAXWING_TOKEN"); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	return request
}

type event struct{ id, name, data string }

// follow reads an event stream. When it ends, the next node continues it.
func follow(nodes []string, path string, handle func(event)) {
	position := ""
	for i := 0; ; i++ {
		report(read(nodes[i%len(nodes)]+path, &position, handle))
		time.Sleep(time.Second)
	}
}

func read(address string, position *string, handle func(event)) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	request := newRequest(ctx, "GET", address, "")
	request.Header.Set("Accept", "text/event-stream")
	if *position != "" {
		request.Header.Set("Last-Event-ID", *position)
	}
	// Nodes send a comment at least every 25 seconds.
	quiet := time.AfterFunc(45*time.Second, cancel)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != 200 {
		return fmt.Errorf("%s: %s", address, response.Status)
	}
	for lines := bufio.NewReader(response.Body); ; quiet.Reset(45 * time.Second) {
		next, err := nextEvent(lines)
		if err != nil {
			return fmt.Errorf("%s: %w", address, err)
		}
		if next.id != "" {
			*position = next.id
		}
		if next.data != "" {
			handle(next)
		}
	}
}

// nextEvent reads until an empty line. A comment has no data.
func nextEvent(lines *bufio.Reader) (next event, err error) {
	for {
		line, err := lines.ReadString('\n')
		if err != nil || line == "\n" {
			next.data = strings.TrimSuffix(next.data, "\n")
			return next, err
		}
		switch field, value, _ := strings.Cut(line, ": "); field {
		case "id":
			next.id = strings.TrimSpace(value)
		case "event":
			next.name = strings.TrimSpace(value)
		case "data":
			next.data += value
		}
	}
}

// showPeople prints who has come and gone. The first event has the complete list.
func showPeople(change event) {
	type person struct {
		Key     string
		IsFirst bool `json:"first_of_key"`
		IsLast  bool `json:"last_of_key"`
	}
	var people struct{ Keys, Joins, Leaves []person }
	report(json.Unmarshal([]byte(change.data), &people))
	for _, it := range people.Keys {
		fmt.Println("*", it.Key, "is here")
	}
	for _, it := range people.Joins {
		if it.IsFirst {
			fmt.Println("*", it.Key, "has joined")
		}
	}
	for _, it := range people.Leaves {
		if it.IsLast {
			fmt.Println("*", it.Key, "has left")
		}
	}
}
