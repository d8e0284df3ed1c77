// Package reads keeps the read ledger of a vault: another vault, NAME.reads, with a record of each answer that has shown
// something. Whoever answers makes the record durable first. What a read was about is a key there, so who has read
// something is the history of a key, and that nobody has is its absence; both have proofs like any other.
//
//	key/people/ada   each read of that key
//	range/people/    each answer about keys that begin so
//	log              each answer with whole records of the log, or to a question in other words, such as SQL
//	actor/alice      each read by alice
//	refused          each request that failed
//	elsewhere        each failed request about no key; it may have sent rows, or quoted a value in its error
//	self             each read of the read ledger
//
// In a cluster every node records its own answers in the same ledger; see [OpenOnNode].
//
// docs/format.md has the documents, section 20. Vault and read ledger hold each other's checkpoints: who cuts one shows it in
// the other, and [Compare] finds it.
package reads
