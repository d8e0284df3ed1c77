// Package sqldriver asks a vault of a server in SQL, through database/sql, and believes the server nothing.
//
//	connector, err := sqldriver.New(sqldriver.Options{
//		Options:  client.Options{URL: "https://ledger.example:7410", Vault: "main", VKey: key, Token: token},
//		Database: "postgres://alice:TOKEN@ledger.example:5432/main",
//	})
//	db := sql.OpenDB(connector)
//	rows, err := db.Query("SELECT name, paid FROM orders WHERE id = $1", 42)
//
// A query runs here, not there: the server is only asked for rows, definitions and ranges of indexes, and each of them
// comes with its proof (package [graven/client]). So whatever SELECT can say is answered from proven data: joins, aggregates,
// the past. An answer that does not fit is [client.ErrLie], and no row of it is given.
//
// Encrypted tables are read and written like others. A query leaves out an erased row only with the proof of its shred.
// It cannot say so, because database/sql has no notices.
//
// What a query reads about the server's sessions, locks, rights other than reading, or the vault's size is unverified.
// Its tables are verified all the same. pg_roles and pg_user show no other users.
//
// # Changes
//
// What changes the ledger goes to the server's SQL as it is written. When the server says that it has committed, the
// driver wants a proof of a record that can be of this change, or the statement is an error ([client.ErrLie]). Proven is:
//
//   - The record is a transaction in the log, and newer than all that this client knew when the statement, or its
//     transaction, began. Whoever asks next sees it.
//   - It writes at least as many rows of the table as the server says that the statements have changed; of a definition
//     that was made or dropped it has the catalogue. Of a long transaction (its ops have more than 4 KiB) only the
//     number of its ops is compared.
//   - Of an INSERT with VALUES that number is the one of the statement. Of a WITH that changes rows there is no number:
//     that the server has written something is not proven either.
//
// Not proven is that the rows have the values that the statement gives them, that an UPDATE or DELETE has found all that
// it should, and that one which says that it has changed nothing had nothing to change. Who has to know asks
// afterwards: those answers are proven. And that a transaction was serializable is the server's word.
//
// # Transactions
//
// In a transaction that may write, a query is asked of both until the first change: the server notes that it was read,
// so that the transaction is serializable, and the rows are the proven ones of its position, which is not older than
// what this client has seen. Behind the first change rows are what the server says, since nobody can prove what is not
// committed. now() is the server's time on both sides, at most five minutes from the one here. Random values would not
// be the same on both, so queries with them are refused there. A transaction with [database/sql.TxOptions].ReadOnly is
// proven to its end, and refuses changes. READ COMMITTED is refused. FOR UPDATE requires a transaction that may write,
// and SKIP LOCKED is refused until its first change.
//
// BEGIN, COMMIT, ROLLBACK and savepoints may also be said in SQL, on one [database/sql.Conn]; a connection that is given
// back with an open transaction is closed, and nothing of it happened. Several statements in one text are for Exec, and
// one transaction. SET holds on both sides, for that connection. Advisory locks and the
// numbers of sequences are the server's word: a query that asks for them asks for nothing else.
//
// Proofs cost: a row by its key takes a few of them the first time, and a table that is read as a whole comes over
// the line.
package sqldriver
