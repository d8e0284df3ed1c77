package syntax

// Walk visits an expression and all that lies in it, queries too, from the outside in. What visit returns false
// for is not gone into.
func Walk(x any, visit func(x any) bool) {
	if x == nil || !visit(x) {
		return
	}
	each := func(list []Expr) {
		for _, e := range list {
			Walk(e, visit)
		}
	}
	orders := func(list []Order) {
		for _, o := range list {
			Walk(o.Expr, visit)
		}
	}
	query := func(q *Query) {
		if q != nil {
			Walk(q, visit)
		}
	}
	switch x := x.(type) {
	case *Unary:
		Walk(x.X, visit)
	case *Binary:
		Walk(x.L, visit)
		Walk(x.R, visit)
	case *Is:
		Walk(x.X, visit)
	case *Between:
		each([]Expr{x.X, x.Low, x.High})
	case *In:
		Walk(x.X, visit)
		each(x.List)
		query(x.Query)
	case *Quantified:
		Walk(x.L, visit)
		Walk(x.R, visit)
		query(x.Query)
	case *Exists:
		query(x.Query)
	case *Scalar:
		query(x.Query)
	case *ArrayQuery:
		query(x.Query)
	case *Array:
		each(x.List)
	case *Row:
		each(x.List)
	case *Grouping:
		each(x.List)
	case *Cast:
		Walk(x.X, visit)
	case *Field:
		Walk(x.X, visit)
	case *Subscript:
		Walk(x.X, visit)
		Walk(x.I, visit)
	case *Case:
		Walk(x.X, visit)
		for _, w := range x.When {
			Walk(w.If, visit)
			Walk(w.Then, visit)
		}
		Walk(x.Else, visit)
	case *Call:
		each(x.Args)
		orders(x.Order)
		Walk(x.Filter, visit)
		if x.Over != nil {
			each(x.Over.Partition)
			orders(x.Over.Order)
			each(x.Over.Offsets)
		}
	case *Query:
		for _, c := range x.With {
			query(c.Query)
		}
		Walk(x.Body, visit)
		orders(x.Order)
		each([]Expr{x.Limit, x.Offset})
	case *Select:
		for _, i := range x.Items {
			Walk(i.Expr, visit)
		}
		for _, f := range x.From {
			Walk(f, visit)
		}
		Walk(x.Where, visit)
		each(x.Group)
		Walk(x.Having, visit)
		each(x.DistinctOn)
		for _, w := range x.Windows {
			each(w.Partition)
			orders(w.Order)
			each(w.Offsets)
		}
	case *Values:
		for _, r := range x.Rows {
			each(r)
		}
	case *TableRef:
		Walk(x.AsOf, visit)
	case *Period:
		each([]Expr{x.From, x.To})
	case *FuncRef:
		Walk(x.Call, visit)
	case *SetOp:
		query(x.Left)
		query(x.Right)
	case *SubQuery:
		query(x.Query)
	case *Join:
		Walk(x.Left, visit)
		Walk(x.Right, visit)
		Walk(x.On, visit)
	}
}
