// Package memory keeps a node within the memory that its process may use. A Limit divides that among the parts that have a budget.
// Clients limits the number of connections. Their size and their streams have no budget, so Run looks at the heap after each collection,
// and Clients closes connections when it is nearly full.
//
// The caller owns the goroutine of Run. The package changes the settings of Go's collector, which belong to the whole process.
package memory
