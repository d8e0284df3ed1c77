// Package syntax reads statements of PostgreSQL's dialect, as far as this program has it, into trees.
//
// A statement goes through two steps: [lexer] cuts it into tokens, and the parser, one function for each part of
// the grammar, builds the tree. Nothing here knows a table or a type. What cannot be read is an error with the
// character where reading ended; what PostgreSQL has and this program has not is said to be that.
package syntax
