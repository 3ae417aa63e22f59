"""The analyst's tools, with pandas and SQL. DATABASE_URL chooses the database."""

import os
from pathlib import Path
from typing import Literal

import pandas as pd  # type: ignore[import-untyped]
from sqlalchemy import create_engine, inspect, text  # type: ignore[import-not-found]

DATA = Path(__file__).parent / "data"
url = os.environ.get("DATABASE_URL") or f"sqlite:///{DATA}/shop.db"
engine = create_engine(url.replace("postgresql://", "postgresql+psycopg://"), pool_pre_ping=True)

if not inspect(engine).has_table("orders"):
    pd.read_csv(DATA / "orders.csv").to_sql("orders", engine, index=False)


def revenue(by: Literal["region", "product"]) -> str:
    """Returns the revenue from paid orders, the highest first."""
    orders = pd.read_sql("SELECT * FROM orders WHERE status = 'paid'", engine)
    totals = orders.groupby(by)["amount"].sum().sort_values(ascending=False)
    return ", ".join(f"{name}: ${amount}" for name, amount in totals.items())


def change(sql: str) -> str:
    """Runs a SQL statement that changes the table orders(id, region, product, amount, status)."""
    with engine.begin() as connection:
        return f"changed rows: {connection.execute(text(sql)).rowcount}"
