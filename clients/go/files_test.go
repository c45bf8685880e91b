package waxwing

import (
	"os"
	"path/filepath"
	"testing"
)

func TestEachConnectionUsesLastGoodKey(t *testing.T) {
	c := newCluster(t, 1)
	file, seen := filepath.Join(c.folder, "key"), &reports{}
	write := func(text string) { c.ok(os.WriteFile(file, []byte(text), 0o600)) }
	token, err := c.app.Token(Claims{User: "ann"}) // It can join no group.
	c.ok(err)
	write(token)
	options := Options{Logf: seen.logf}
	c.ok(options.readFiles(readKey, file))
	client := c.connectWith(options)
	for warnings, change := range []func(){
		func() { write(c.app.key() + "\n") },
		func() { write("") },
		func() { write("top secret") },
		func() { c.ok(os.Remove(file)) },
	} {
		change()
		c.joinGroup(client, 0)
		c.joinGroup(client, 0)
		c.until("each change warns once", func() bool { return seen.count("last good") == warnings })
	}
	c.equal(seen.count("top secret"), 0)
}
