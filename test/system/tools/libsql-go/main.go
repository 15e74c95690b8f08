// Runs one scenario with libsql's client for Go, and prints its result or its first error: main SCENARIO URL TOKEN
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/tursodatabase/libsql-client-go/libsql"
)

const insert = "INSERT INTO orders (item) VALUES (?)"

var scenarios = map[string]func(*sql.DB) error{
	"pool":        pool,
	"timeouts":    timeouts,
	"connection":  connection,
	"transaction": transaction,
}

func main() {
	connector, err := libsql.NewConnector(os.Args[2], libsql.WithAuthToken(os.Args[3]))
	if err == nil {
		err = scenarios[os.Args[1]](sql.OpenDB(connector))
	}
	if err != nil {
		fmt.Print(err)
	} else {
		fmt.Print("ok")
	}
}

// concurrently runs work in that many goroutines, and returns the first error.
func concurrently(count int, work func() error) error {
	results := make(chan error)
	for range count {
		go func() { results <- work() }()
	}
	var first error
	for range count {
		if err := <-results; first == nil {
			first = err
		}
	}
	return first
}

// pool sends 2,000 single statements.
func pool(db *sql.DB) error {
	return concurrently(10, func() error {
		for range 100 {
			if _, err := db.Exec(insert, "tea"); err != nil {
				return err
			}
			var count int
			if err := db.QueryRow("SELECT count(*) FROM orders").Scan(&count); err != nil {
				return err
			}
		}
		return nil
	})
}

// timeouts abandons 512 writes, which wait for the writer lock.
func timeouts(db *sql.DB) error {
	return concurrently(64, func() error {
		for range 8 {
			ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
			_, err := db.ExecContext(ctx, insert, "late")
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) {
				return fmt.Errorf("expected a timeout, got %v", err)
			}
		}
		return nil
	})
}

// connection sends single statements on one stream.
func connection(db *sql.DB) error {
	conn, err := db.Conn(context.Background())
	for count := 0; count < 4 && err == nil; count++ {
		_, err = conn.ExecContext(context.Background(), insert, "milk")
	}
	return err
}

func transaction(db *sql.DB) error {
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	if _, err := tx.Exec(insert, "coffee"); err != nil {
		return err
	}
	return tx.Commit()
}
