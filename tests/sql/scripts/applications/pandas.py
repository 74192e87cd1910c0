import numpy as np
import pandas as pd
import sqlalchemy as sa
from steps import URL, done, raises, same, step

engine = sa.create_engine(URL.replace("postgresql:", "postgresql+psycopg2:"))
N = 2000
frame = pd.DataFrame({
    "Order No": np.arange(N) + 2**60, "city": ["Köln", None, "O'Fallon", ""] * (N // 4), "price (€)": [1.1, np.nan, 1e300, 0.0] * (N // 4),
    "paid": [True, False] * (N // 2), "at": pd.date_range("2024-03-30 00:00:00.000001", periods=N, freq="h", tz="UTC", unit="us")})
count = lambda table: int(pd.read_sql(f'SELECT count(*) FROM "{table}"', engine).iloc[0, 0])


@step
def there_and_back():
    frame.to_sql("sales", engine)
    back = pd.read_sql_table("sales", engine, index_col="index").sort_index().reset_index(drop=True)
    pd.testing.assert_frame_equal(back, frame, check_dtype=False)


@step
def append_and_replace():
    frame.to_sql("sales", engine, if_exists="append", method="multi", chunksize=500)
    same(count("sales"), 2 * N)
    frame.to_sql("sales", engine, if_exists="replace", index=False)
    same(count("sales"), N)


@step
def queries_in_chunks():
    with engine.connect().execution_options(stream_results=True) as connection:
        chunks = pd.read_sql(sa.text("SELECT * FROM sales WHERE paid = :p"), connection, params={"p": True}, chunksize=400)
        same([len(chunk) for chunk in chunks], [400, 400, 200])


@step
def infinity_and_names_with_spaces():
    (pd.DataFrame({"ratio": [1.0, -1.0]}) / 0).to_sql("Ratios 2024", engine)
    same(sorted(pd.read_sql_table("Ratios 2024", engine)["ratio"]), [float("-inf"), float("inf")])


@step
def failed_replace_keeps_the_rows():
    raises(Exception, lambda: frame.to_sql("sales", engine, if_exists="replace", dtype={"city": sa.String(2)}))
    same(count("sales"), N)


done()
