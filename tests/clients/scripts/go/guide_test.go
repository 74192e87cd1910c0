// Tests of the functions in the guide. The arguments are the addresses of servers at which its program has run.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	r "gopkg.in/rethinkdb/rethinkdb-go.v6"
)

const clients = 8

func connect(t *testing.T, user, password string) *r.Session {
	if flag.NArg() == 0 {
		t.Fatal("no addresses")
	}
	session, err := r.Connect(r.ConnectOpts{Addresses: flag.Args(), Username: user, Password: password, NumRetries: 1})
	check(err)
	t.Cleanup(func() { session.Close() })
	return session
}

func write(session *r.Session, query r.Term, options ...r.RunOpts) r.WriteResponse {
	response, err := query.RunWrite(session, options...)
	check(err)
	return response
}

func expect(t *testing.T, session *r.Session, query r.Term, expected string) {
	t.Helper()
	var rows []any
	check(query.ReadAll(&rows, session))
	if fmt.Sprint(rows) != expected {
		t.Errorf("%v gives %v instead of %v", query, rows, expected)
	}
}

func startClients(t *testing.T, work func(*r.Session)) *sync.WaitGroup {
	var group sync.WaitGroup
	for i := 0; i < clients; i++ {
		group.Add(1)
		go func(session *r.Session) {
			defer group.Done()
			work(session)
		}(connect(t, "admin", ""))
	}
	return &group
}

func TestClientsTransferAtOnce(t *testing.T) {
	admin := connect(t, "admin", "")
	write(admin, accounts.Insert([]Account{{ID: "from", Sum: 50}, {ID: "to"}}))
	startClients(t, func(session *r.Session) {
		var err error
		for err == nil {
			err = transfer(session, "from", "to", 1)
		}
		if !strings.HasPrefix(err.Error(), "rethinkdb: Too little.") {
			t.Error(err)
		}
	}).Wait()
	expect(t, admin, accounts.GetAll("from", "to").OrderBy("id").Field("sum"), "[0 50]")
}

func TestClientCommitsSeveralQueries(t *testing.T) {
	admin := connect(t, "admin", "")
	transactions := r.DB("rethinkdb").Table("transactions")
	id := write(admin, transactions.Insert(object{})).GeneratedKeys[0]
	write(admin, accounts.Insert(Account{ID: "late", Note: "Kites"}), r.RunOpts{ReadMode: object{"transaction": id}})
	found := accounts.GetAllByIndex("words", "kite").Field("id")
	expect(t, admin, found, "[]")
	write(admin, transactions.Get(id).Update(object{"state": "committed"}))
	expect(t, admin, found, "[late]")
}

func TestClientWithRowRules(t *testing.T) {
	admin := connect(t, "admin", "")
	write(admin, r.DB("rethinkdb").Table("users").Insert(object{"id": "bob", "password": "secret", "role": "user"}))
	write(admin, accounts.Get("bob").Update(object{"owner": "bob"}))
	write(admin, accounts.Config().Update(object{"rules": object{"owner": "owner"}}))
	bob := connect(t, "bob", "secret")
	expect(t, bob, accounts.GetNearest("boat rent", r.GetNearestOpts{Index: "words"}).Field("doc").Field("id"), "[bob]")
	if err := transfer(bob, "ann", "bob", 1); !strings.HasPrefix(fmt.Sprint(err), "rethinkdb: No such account.") {
		t.Error("a transfer from a hidden account gives", err)
	}
	expect(t, bob, accounts.Field("sum"), "[30]")
	if follow(context.Background(), bob, "earliest", func(change Change) { t.Fatal(change) }) == nil {
		t.Error("the change log is not refused")
	}
}

func TestClientLosesItsPosition(t *testing.T) {
	admin := connect(t, "admin", "")
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var position string
	check(follow(ctx, admin, "now", func(change Change) {
		position = change.Position
		// It ends a feed that waits for a change.
		time.AfterFunc(50*time.Millisecond, stop)
	}))
	write(admin, accounts.Config().Update(object{"change_log": nil}))
	write(admin, accounts.Config().Update(object{"change_log": object{}}))
	err := follow(context.Background(), admin, position, func(change Change) { t.Fatal(change) })
	if !strings.Contains(fmt.Sprint(err), "The position is lost") {
		t.Error(err)
	}
}

// Counts up while clients follow. When the file `ready` appears, the caller kills a server and removes the file.
func TestOutage(t *testing.T) {
	const writesAroundOutage = 50
	readers := startClients(t, func(session *r.Session) {
		ctx, stop := context.WithCancel(context.Background())
		defer stop()
		count := 0
		check(follow(ctx, session, "earliest", func(change Change) {
			if change.New == nil || change.New.ID != "counter" {
				return
			}
			if count++; change.New.Sum != count {
				t.Errorf("change %d has the sum %d", count, change.New.Sum)
			}
			if change.New.Note == "last" {
				stop()
			}
		}))
	})
	writer := connect(t, "admin", "")
	count := 0
	countUp := func(times int, note string) {
		for end := count + times; count < end; {
			_, err := accounts.Get("counter").Replace(Account{"counter", count + 1, note}).RunWrite(writer)
			if err == nil {
				count++
			} else if isOutage(err) {
				time.Sleep(50 * time.Millisecond)
			} else {
				t.Fatal(err)
			}
		}
	}
	countUp(writesAroundOutage, "")
	for err := os.WriteFile("ready", nil, 0o600); err == nil; _, err = os.Stat("ready") {
		countUp(1, "")
	}
	countUp(writesAroundOutage, "")
	countUp(1, "last")
	readers.Wait()
}
