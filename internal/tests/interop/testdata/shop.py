"""Uses a database with SQLAlchemy: makes tables of classes, fills them, and finds out what there is."""

import sys

from sqlalchemy import JSON, BigInteger, Boolean, Column, DateTime, ForeignKey, Integer, MetaData, Numeric, String, create_engine, func, inspect, select
from sqlalchemy.orm import Session, declarative_base, relationship

engine = create_engine(sys.argv[1])
Base = declarative_base()


class Order(Base):
    __tablename__ = "shop_orders"
    id = Column(Integer, primary_key=True)
    name = Column(String(50), nullable=False, unique=True)
    price = Column(Numeric(8, 2))
    at = Column(DateTime(timezone=True), server_default=func.now())
    data = Column(JSON)
    items = relationship("Item", back_populates="order")


class Item(Base):
    __tablename__ = "shop_items"
    id = Column(BigInteger, primary_key=True)
    order_id = Column(ForeignKey("shop_orders.id"), index=True)
    sent = Column(Boolean, default=True)
    order = relationship("Order", back_populates="items")


for _ in range(2):  # the second time all is there
    Base.metadata.create_all(engine)
with Session(engine) as session:
    session.add(Order(name="pears", price=1.5, data={"k": [1, 2]}, items=[Item(), Item(sent=False)]))
    session.commit()
    order = session.query(Order).filter(Order.name.ilike("PEARS")).one()
    assert (str(order.price), order.data, [i.sent for i in order.items]) == ("1.50", {"k": [1, 2]}, [True, False]), order
    order.price = 3
    session.commit()
    assert session.execute(select(func.count(), func.sum(Order.price)).select_from(Order).join(Item)).one() == (2, 6)

found = MetaData()
found.reflect(bind=engine, only=["shop_orders", "shop_items"])
for table in Base.metadata.sorted_tables:
    for column in table.columns:
        same = found.tables[table.name].columns[column.name]
        assert (str(same.type), same.nullable, same.primary_key) == (str(column.type), column.nullable, column.primary_key) or str(same.type) == "TIMESTAMP", same
look = inspect(engine)
assert look.get_foreign_keys("shop_items")[0]["referred_table"] == "shop_orders"
assert "ix_shop_items_order_id" in [i["name"] for i in look.get_indexes("shop_items")]
assert look.get_unique_constraints("shop_orders")[0]["column_names"] == ["name"]
