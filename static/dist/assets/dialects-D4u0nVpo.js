var e=new Map([[`and`,`and_`],[`or`,`or_`],[`not`,`not_`],[`ISO8601`,`iso8601`]]),t=e=>e.replaceAll(/_([a-z])/g,(e,t)=>t.toUpperCase()),n={Python:{constant:e=>e===null?`None`:e?`True`:`False`,method:t=>e.get(t)??t.replaceAll(/[A-Z]+/g,e=>`_${e.toLowerCase()}`),options:e=>e.map(([e,t])=>`${e}=${t}`).join(`, `),field:(e,t)=>`${e}[${t}]`,lambda:(e,t)=>`${`lambda ${e.join(`, `)}`.trim()}: ${t}`,termHelper:`def term(number, arguments, **options):
    """A term or an option that the driver has no method for."""
    fields = {"term_type": number, "statement": "term"}
    return type("Term", (r.ast.RqlTopLevelQuery,), fields)(*arguments, **options)`},JavaScript:{constant:String,method:e=>e,options:e=>`{${e.map(([e,n])=>`${t(e)}: ${n}`).join(`, `)}}`,field:(e,t)=>`${e}(${t})`,lambda:(e,t)=>`(${e.join(`, `)}) => ${t.startsWith(`{`)?`(${t})`:t}`,termHelper:`// A term or an option that the driver has no method for.
function term(number, args, options = {}) {
  return Object.assign(r.random(options), {tt: number, st: "term", args: args.map((each) => r.expr(each))});
}`}};export{t as n,n as t};