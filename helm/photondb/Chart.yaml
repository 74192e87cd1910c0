apiVersion: v2
name: photondb
description: A document database that speaks RethinkDB's query language
type: application
version: 0.1.5
appVersion: "0.1.5"
kubeVersion: ">=1.28.0-0"
keywords: [database, rethinkdb, vector-search, changefeeds]
