package syntax

import "strings"

func (p *parser) statement() Statement {
	defer p.nest()()
	s := Statement{Pos: p.pos()}
	if p.atQuery() {
		s.Body = p.query()
		return s
	}
	p.refuseMissingStatement()
	p.tried = append(p.tried, "SELECT")
	switch word := p.acceptOne(
		"CREATE", "INSERT", "SET", "RESET", "DROP", "USE", "SHOW", "DESCRIBE", "DESC", "EXPLAIN", "EXECUTE", "BEGIN",
		"STATEMENT", "STOP", "ALTER", "REPLACE", "ADD", "REMOVE", "LOAD", "UNLOAD", "ANALYZE", "FLUSH",
	); word {
	case "CREATE":
		s.Body = p.create()
	case "ALTER":
		s.Body = p.alter()
	case "REPLACE":
		s.Body = p.replaceTable()
	case "ADD", "REMOVE", "LOAD", "UNLOAD":
		s.Body = p.forTheJVM(word)
	case "INSERT":
		s.Body = p.insert()
	case "SET", "RESET":
		if word == "RESET" && p.peek().key == "SESSION" && p.ahead(1).key != "." && p.accept("SESSION") {
			s.Body = new(ResetSession)
		} else {
			s.Body = p.set(word == "RESET")
		}
	case "DROP":
		s.Body = p.drop()
	case "USE":
		s.Body = p.use()
	case "ANALYZE":
		s.Body = p.analyzeTable()
	case "SHOW":
		s.Body = p.show()
	case "DESCRIBE", "DESC":
		if p.ahead(1).kind != tokenEnd && !afterOption[p.ahead(1).key] && p.ahead(1).key != "." {
			p.accept("EXTENDED")
		}
		if p.atModel() && p.accept("MODEL") {
			s.Body = &DescribeModel{p.path()}
		} else if p.peek().kind == tokenString {
			s.Body = &Describe{File: p.file()}
		} else {
			s.Body = &Describe{Name: p.path()}
		}
	case "EXPLAIN":
		s.Body = p.explain()
	case "FLUSH":
		s.Body = p.flush()
	case "STOP":
		s.Body = p.stopJob()
	case "EXECUTE":
		return p.statement()
	case "BEGIN":
		p.expect("STATEMENT", "SET", ";")
		s.Body = p.statementSet()
	case "STATEMENT":
		p.expect("SET", "BEGIN")
		s.Body = p.statementSet()
	default:
		p.unexpected("a statement, such as SELECT, INSERT or CREATE")
	}
	return s
}

func (p *parser) explain() *Explain {
	e := new(Explain)
	for {
		word := p.acceptOne("CHANGELOG_MODE", "ESTIMATED_COST", "PLAN_ADVICE", "JSON_EXECUTION_PLAN", ",")
		if word == "" {
			break
		}
		if word != "," {
			e.Details = append(e.Details, word)
		}
	}
	p.accept("PLAN", "FOR")
	e.Statement = p.statement()
	return e
}

func (p *parser) drop() any {
	if p.accept("MATERIALIZED", "TABLE") {
		return p.dropMaterialized()
	}
	if p.accept("CATALOG") {
		return &Drop{Object: "CATALOG", IfExists: p.accept("IF", "EXISTS"), Name: []string{p.name()}}
	}
	d := &Drop{Temporary: p.accept("TEMPORARY"), Object: "FUNCTION"}
	if !p.acceptFunction() {
		d.Object = p.expectOne("TABLE", "VIEW", "DATABASE", "MODEL", "FUNCTION")
	}
	d.IfExists, d.Name = p.accept("IF", "EXISTS"), p.path()
	if d.Object == "FUNCTION" && p.accept("(") && !p.accept(")") {
		p.failMissing("a list of parameters in DROP FUNCTION", "leave it out, because a name has only one function")
	}
	d.Cascade = p.acceptOne("CASCADE", "RESTRICT") == "CASCADE"
	return d
}

func (p *parser) use() any {
	if !p.endsName(1) && p.accept("MODULES") {
		list(p, p.name)
		return &NoEffect{"USE MODULES", builtIn}
	}
	return &Use{Catalog: p.accept("CATALOG"), Name: p.path()}
}

func (p *parser) stopJob() *StopJob {
	p.expect("JOB")
	s := &StopJob{Job: p.str(), Savepoint: p.accept("WITH", "SAVEPOINT")}
	at := p.pos()
	if s.Drain = p.accept("WITH", "DRAIN"); s.Drain && !s.Savepoint {
		p.failAt(at, "WITH DRAIN needs WITH SAVEPOINT before it")
	}
	return s
}

func (p *parser) statementSet() *StatementSet {
	set := new(StatementSet)
	for len(set.Statements) == 0 || !p.accept("END") {
		s := Statement{Pos: p.pos()}
		if p.expectOne("INSERT", "CREATE") == "INSERT" {
			s.Body = p.insert()
		} else {
			s.Body = p.create()
		}
		if !s.Writes() {
			p.failAt(s.Pos, "a statement set takes only INSERT and CREATE TABLE AS: put this statement before it")
		}
		s.End = p.tokens[p.i-1].end
		set.Statements = append(set.Statements, s)
		p.expect(";")
	}
	return set
}

func (p *parser) insert() *Insert {
	in := &Insert{Overwrite: p.expectOne("INTO", "OVERWRITE") == "OVERWRITE"}
	p.accept("TABLE")
	in.Target = p.tableName()
	if p.accept("PARTITION") {
		in.Partition = parenthesized(p, func() Item {
			name := p.name()
			p.expect("=")
			return Item{p.sum(), name}
		})
	}
	if p.at("(") && !p.atQuery() {
		in.Columns = parenthesized(p, p.nameExpr)
	}
	in.Query = p.query()
	return in
}

func (p *parser) set(reset bool) *Set {
	s := &Set{Reset: reset, Pos: p.pos()}
	switch {
	case p.peek().kind == tokenEnd || p.at(";"):
	case reset:
		s.Key = p.optionText()
	default:
		s.Option = p.option()
	}
	return s
}

func (p *parser) option() Option {
	o := Option{Pos: p.pos(), Key: p.optionText()}
	p.expect("=")
	o.Value = p.optionText()
	return o
}

// optionText is a string, or as in older scripts, words and numbers with dots and dashes between them.
func (p *parser) optionText() string {
	if t := p.peek(); t.key == "U&" && p.ahead(1).kind == tokenString {
		p.next()
		return p.unicodeString(t.pos)
	}
	if kind := p.peek().kind; kind != tokenWord && kind != tokenNumber {
		return p.str()
	}
	first := p.next()
	for end := first.end; p.pos() == end && p.peek().kind != tokenEnd && !afterOption[p.peek().key]; {
		end = p.next().end
	}
	return p.since(first.pos)
}

var afterOption = wordSet("= ; , )")

func (p *parser) show() any {
	if p.accept("MATERIALIZED", "TABLES") {
		return &Show{What: "MATERIALIZED TABLES"}
	}
	if p.accept("CREATE", "MATERIALIZED", "TABLE") {
		return &ShowCreateMaterializedTable{p.materializedName()}
	}
	if p.accept("CREATE") {
		object := p.expectOne("TABLE", "VIEW", "MODEL", "FUNCTION")
		if object == "MODEL" {
			return &ShowCreateModel{p.path()}
		}
		return &ShowCreateTable{p.path(), object == "FUNCTION"}
	}
	s := &Show{What: p.expectOne("TABLES", "VIEWS", "DATABASES", "CATALOGS", "FUNCTIONS", "COLUMNS", "CURRENT", "JOBS",
		"TOPICS", "MODELS", "MODULES", "JARS", "USER", "FULL")}
	switch s.What {
	case "CURRENT":
		s.What += " " + p.expectOne("DATABASE", "CATALOG")
	case "USER":
		p.expect("FUNCTIONS")
		s.What = "USER FUNCTIONS"
	case "FULL":
		p.expect("MODULES")
		return &Show{What: "FULL MODULES"}
	case "COLUMNS":
		p.expectOne("FROM", "IN")
		return &Describe{Name: p.path(), Like: p.namePattern()}
	case "JOBS", "TOPICS":
		return s // a cluster answers these, without a pattern
	}
	inDatabase := s.What == "TABLES" || s.What == "VIEWS" || s.What == "MODELS" || strings.HasSuffix(s.What, "FUNCTIONS")
	if inDatabase && p.acceptOne("FROM", "IN") != "" {
		s.In = p.path()
	}
	if s.What == "DATABASES" && p.acceptOne("FROM", "IN") != "" {
		s.In = []string{p.name()}
	}
	s.Like = p.namePattern()
	return s
}

func (p *parser) namePattern() *NamePattern {
	not := p.accept("NOT")
	if !not && !p.at("LIKE") && !p.at("ILIKE") {
		return nil
	}
	return &NamePattern{Not: not, IgnoreCase: p.expectOne("LIKE", "ILIKE") == "ILIKE", Pattern: p.str()}
}

func (p *parser) create() any {
	orAlter := p.accept("OR", "ALTER")
	if orAlter || p.at("MATERIALIZED") {
		return p.createMaterialized(orAlter)
	}
	if p.accept("CATALOG") {
		return p.createCatalog()
	}
	replace := p.accept("OR", "REPLACE")
	if replace && p.at("TABLE") {
		return p.replaceTable()
	}
	temporary := p.accept("TEMPORARY")
	if p.acceptFunction() {
		return p.functionDefinition(&CreateFunction{Replace: replace, Temporary: temporary})
	}
	if replace && !p.at("VIEW") {
		p.unexpected("TABLE, VIEW or FUNCTION")
	}
	object := p.expectOne("TABLE", "VIEW", "DATABASE", "MODEL", "FUNCTION")
	ifNotExists := !replace && p.accept("IF", "NOT", "EXISTS")
	at, name := p.pos(), p.path()
	switch object {
	case "TABLE":
		return p.createTable(&CreateTable{Pos: at, Name: name, Temporary: temporary, IfNotExists: ifNotExists})
	case "MODEL":
		return p.createModel(&CreateModel{Pos: at, Name: name, Temporary: temporary, IfNotExists: ifNotExists})
	case "VIEW":
		v := &CreateView{Pos: at, Name: name, Temporary: temporary, IfNotExists: ifNotExists, Columns: p.columnNames()}
		v.Replace, v.Comment = replace, p.comment()
		p.expect("AS")
		from := p.pos()
		v.Query, v.Text = p.query(), p.since(from)
		return v
	default:
		p.comment()
		if p.accept("WITH") {
			parenthesized(p, p.option) // they only describe it
		}
		return &CreateDatabase{name, ifNotExists}
	}
}

func (p *parser) replaceTable() *CreateTable {
	p.expect("TABLE")
	t := p.createTable(&CreateTable{Pos: p.pos(), Name: p.path(), Replace: true})
	if t.As == nil {
		p.unexpected("AS and a query")
	}
	return t
}

func (p *parser) comment() string {
	if p.accept("COMMENT") {
		return p.str()
	}
	return ""
}

func (p *parser) createTable(t *CreateTable) *CreateTable {
	if after := p.ahead(2).key; p.at("(") && (after == "," || after == ")") {
		t.Order = p.columnNames()
	} else if p.accept("(") {
		for ok := true; ok; ok = p.accept(",") {
			p.tableElement(t)
		}
		p.expect(")")
	}
	t.Comment = p.comment()
	if p.at("DISTRIBUTED") {
		p.failMissing("DISTRIBUTED BY", "no connector has buckets, so leave it out")
	}
	if p.accept("PARTITIONED") {
		p.expect("BY")
		t.PartitionedBy = parenthesized(p, p.partition)
	}
	if p.accept("WITH") && !p.accept("(", ")") {
		t.Options = parenthesized(p, p.option)
	}
	if p.peek().key == "FORMAT" {
		p.failMissing("FORMAT ... ENCODE", "write an option such as 'format' = 'json' in WITH")
	}
	switch p.acceptOne("LIKE", "AS") {
	case "AS":
		t.As = p.query()
	case "LIKE":
		t.Like, t.LikeOptions = &Expr{Kind: Name, Pos: p.pos(), Path: p.path()}, map[string]string{}
		for more := p.accept("("); more; more = !p.accept(")") {
			how := p.expectOne("INCLUDING", "EXCLUDING", "OVERWRITING")
			what := p.expectOne("ALL", "CONSTRAINTS", "PARTITIONS", "GENERATED", "METADATA", "OPTIONS", "WATERMARKS")
			t.LikeOptions[what] = how
			p.accept(",")
		}
	}
	if t.Order != nil && t.As == nil {
		p.failAt(t.Pos, "column %s needs a data type, such as STRING or INT", t.Order[0])
	}
	return t
}

func (p *parser) tableElement(t *CreateTable) {
	if at := p.pos(); p.accept("WATERMARK", "FOR") {
		if t.Watermark != nil {
			p.failAt(at, "a table has at most one WATERMARK")
		}
		t.Watermark = &Watermark{Column: p.nameExpr()}
		p.expect("AS")
		t.Watermark.Expr, t.Watermark.Text = p.exprWithText()
		return
	}
	if p.primaryKey(t, nil) {
		return
	}
	name := p.nameExpr()
	c := Column{Pos: name.Pos, Name: name.Path[0]}
	if p.accept("AS") {
		c.Computed, c.Text = p.exprWithText()
	} else if p.columnType(&c); p.accept("METADATA") {
		c.Metadata = c.Name
		if p.accept("FROM") {
			c.Metadata, c.Aliased = p.str(), true
		}
		c.Virtual = p.accept("VIRTUAL")
	} else {
		p.primaryKey(t, name)
	}
	if p.ahead(0).key == "DEFAULT" {
		p.failMissing("DEFAULT", "write COALESCE(column, value) in the query that reads or fills the table")
	}
	c.Comment = p.comment()
	t.Columns = append(t.Columns, c)
}

func (p *parser) exprWithText() (*Expr, string) {
	from := p.pos()
	return p.expr(), OneLine(p.since(from))
}

// primaryKey parses the constraint of a column, or of the table if column is nil, and reports whether there is one.
func (p *parser) primaryKey(t *CreateTable, column *Expr) bool {
	at := p.pos()
	if p.ahead(2).key == "PRIMARY" && p.accept("CONSTRAINT") {
		p.name()
	}
	if !p.accept("PRIMARY") {
		return false
	}
	p.expect("KEY")
	if t.PrimaryKey != nil {
		p.failAt(at, "a table has at most one PRIMARY KEY")
	}
	t.PrimaryKey = []*Expr{column}
	if column == nil {
		t.PrimaryKey = parenthesized(p, p.nameExpr)
	}
	if !p.accept("NOT", "ENFORCED") {
		p.failAt(at, "a primary key is not checked against the data: add NOT ENFORCED")
	}
	if p.remarks() == InferredMark {
		t.InferredKey = t.PrimaryKey[0]
	}
	return true
}
