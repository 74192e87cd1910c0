\dn billing
\dt
\dt billing.*
\di
\dv
\dm
\ds
\df
\dT billing.*
\d
\d customers
\d+ customers
\d orders
\d billing.lines
\d adults
\d orders_by_day
\d customers_by_name
\d customers_id_seq
\dp orders
set search_path = billing;
\dt
\d lines
