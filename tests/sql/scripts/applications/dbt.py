import os
from pathlib import Path

from steps import done, psql, same, sh, step, write

write("profiles.yml", """
    shop: {{target: dev, outputs: {{dev: {{type: postgres, host: {PGHOST}, port: {PGPORT}, user: {PGUSER}, password: "{PGPASSWORD}",
                                        dbname: journey, schema: analytics, threads: 4}}}}}}
""".format(**os.environ))
write("dbt_project.yml", "{name: shop, profile: shop, flags: {send_anonymous_usage_stats: false}}")
ROWS = "id,buyer,total,day\n1,a,2.5,2024-01-01\n2,b,4,2024-01-02\n"
write("seeds/raw_sales.csv", ROWS)
write("models/sales.sql", "select * from {{ ref('raw_sales') }}")
write("models/large.sql", "select * from {{ ref('sales') }} where total > 3")
write("models/buyers.sql", "{{ config(materialized='table', indexes=[{'columns': ['buyer']}]) }} "
                           "select buyer, sum(total) as total from {{ ref('sales') }} group by 1")
write("models/best.sql", "select max(total) as total from {{ ref('buyers') }}")
write("models/ledger.sql", "{{ config(materialized='incremental', unique_key='id') }} select * from {{ ref('sales') }} "
                           "{% if is_incremental() %} where day >= (select max(day) from {{ this }}) {% endif %}")
write("models/tests.yml", "models: [{name: buyers, columns: [{name: buyer, data_tests: [unique, not_null]}]}]")
write("snapshots/past.sql", "{% snapshot past %} {{ config(unique_key='id', strategy='check', check_cols=['total']) }} "
                            "select * from {{ ref('raw_sales') }} {% endsnapshot %}")


@step
def build():
    sh("dbt", "build")
    same(psql("SELECT total FROM analytics.best"), "4")


@step
def second_build():
    write("seeds/raw_sales.csv", ROWS.replace(",4,", ",5,") + "3,b,1,2024-01-03\n")
    sh("dbt", "build")
    same(psql("SELECT total, (SELECT sum(total) FROM analytics.ledger), (SELECT count(*) FROM analytics.past) FROM analytics.best"), "6|8.5|4")


@step
def documentation():
    sh("dbt", "docs", "generate")
    assert "model.shop.buyers" in Path("target/catalog.json").read_text()


done()
