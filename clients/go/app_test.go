package waxwing

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

func TestVariableMeansTheSameInAllClients(t *testing.T) {
	c := &cluster{T: t}
	var vectors struct {
		Value, Public string
		WithoutTLS    string `json:"without_tls"`
		Same          []string
		Means         map[string]any
		Bad           []struct{ Value, Part string }
	}
	text, err := os.ReadFile("../../testdata/app-variable.json")
	c.ok(err)
	c.ok(json.Unmarshal(text, &vectors))
	for _, value := range append(vectors.Same, vectors.Value, vectors.WithoutTLS) {
		t.Setenv("WAXWING_APP", value)
		app, err := LoadApp()
		c.ok(err)
		for name, got := range map[string]any{"grpc": app.nodes, "pages": app.Pages, "key": app.key()} {
			c.equal(got, vectors.Means[name])
		}
	}
	for _, bad := range vectors.Bad {
		if _, err := ParseApp(bad.Value); !strings.Contains(fmt.Sprint(err), "part "+bad.Part) {
			t.Errorf("%s: got %v, want the part %s", bad.Value, err, bad.Part)
		}
	}
	// complete opens no connection.
	for _, row := range []struct {
		app, node string
		wanted    error
	}{
		{vectors.WithoutTLS, "127.0.0.1:1", nil}, {vectors.WithoutTLS, "other.invalid:1", ErrInvalid},
		{vectors.Value, "other.invalid:1", nil}, {vectors.Public, "127.0.0.1:1", ErrInvalid},
		{"", "7400", ErrInvalid}, {"", "127.1:1", ErrInvalid}, {"", "http://localhost:1", ErrInvalid},
	} {
		t.Setenv("WAXWING_APP", row.app)
		c.is((&Options{Nodes: []string{row.node}}).complete(), row.wanted)
	}
}

func TestTokenHasOnlyItsRights(t *testing.T) {
	c := newCluster(t, 1)
	token, err := c.app.Token(Claims{User: "ann", Subscribe: []string{Literal("room:*")}})
	c.ok(err)
	page := c.connectWith(Options{Key: token})
	c.subscribe(page, "room:*")
	_, err = page.Subscribe(c.ctx, "room:1")
	c.is(err, ErrForbidden)
	_, err = page.JoinGroup(c.ctx, "g", GroupOptions{Topics: []string{"room:*"}})
	c.is(err, ErrForbidden)
	_, err = Connect(c.ctx, Options{App: c.app, Key: token, Namespace: "other"})
	c.equal(err != nil && !isTemporary(err), true)
	_, err = c.app.Token(Claims{Subscribe: numbers(patternsMax + 1)})
	c.is(err, ErrInvalid)
}

func TestVerifyAcceptsOnlyFreshCallsOfNodes(t *testing.T) {
	headers, bodies := make(chan http.Header, 8), make(chan []byte, 8)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		headers <- r.Header.Clone()
		bodies <- body
	}))
	defer server.Close()
	c := newClusterWith(t, 1, fmt.Sprintf(
		`app = [{name="shop", handler=%q, occupancy=["a"]}]`, server.URL))
	token, err := c.app.Token(Claims{User: "ann", Subscribe: []string{"a"}})
	c.ok(err)
	answer, err := http.Get(c.app.Pages[0] + "/v1/events?topic=a&access_token=" + token)
	c.ok(err)
	defer answer.Body.Close()
	c.equal(answer.StatusCode, http.StatusOK)
	c.until("the node calls", func() bool { return len(bodies) > 0 })
	header, body := <-headers, <-bodies
	c.ok(c.app.Verify(header, body))
	c.is(c.app.Verify(header, append(body, ' ')), ErrBadSignature)
	old := sign(c.app.derive("handler"), header.Get("Webhook-Id")+".1."+string(body))
	header.Set("Webhook-Timestamp", "1")
	header.Set("Webhook-Signature", "v1,other v1,"+base64.StdEncoding.EncodeToString(old))
	c.equal(strings.Contains(fmt.Sprint(c.app.Verify(header, body)), "too old"), true)
}

func TestOnlyAddressesOfAppAreShuffled(t *testing.T) {
	c, nodes := &cluster{T: t}, []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}
	app := &App{nodes: clone(nodes)}
	for wanted, given := range map[int][]string{3: nil, 1: nodes} {
		firsts := map[string]bool{}
		for i := 0; i < 200; i++ {
			options := Options{App: app, Key: "key", Nodes: given}
			c.ok(options.complete()) // It opens no connection.
			firsts[options.Nodes[0]] = true
		}
		c.equal(len(firsts), wanted)
	}
	c.equal(app.nodes, nodes)
}
