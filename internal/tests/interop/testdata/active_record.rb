# Runs Rails' ActiveRecord against the database that the PG* environment variables name.
require "active_record"
require "stringio"

def expect(want, got)
  raise "expected #{want.inspect}, got #{got.inspect}" unless want == got
end

def refused(error)
  yield
  raise "expected #{error}"
rescue error
  nil
end

def schema
  ActiveRecord::SchemaDumper.dump(ActiveRecord::Base.connection, StringIO.new).string
end

class CreateShop < ActiveRecord::Migration[6.1]
  def change
    enable_extension "pgcrypto"
    create_table :customers, id: :uuid, comment: "People who order" do |t|
      t.string :email, null: false, limit: 80, comment: "Login name"
      t.string :tags, array: true, default: []
      t.jsonb :settings, null: false, default: { theme: "dark" }
      t.inet :last_ip
      t.timestamps
      t.index "lower(email)", unique: true, name: "customers_email"
      t.index :settings, using: :gin
    end
    create_table :orders do |t|
      t.references :customer, type: :uuid, null: false, foreign_key: { on_delete: :cascade }
      t.decimal :total, precision: 8, scale: 2, default: "0.0"
      t.integer :amount, default: -1
      t.string :status, default: "new"
      t.boolean :paid, default: false
      t.date :due, default: "2030-01-01"
      t.datetime :placed_at, default: -> { "CURRENT_TIMESTAMP" }
      t.integer :lock_version, null: false, default: 0
    end
  end
end

class ChangeOrders < ActiveRecord::Migration[6.1]
  def change
    rename_column :orders, :amount, :quantity
    add_column :orders, :wait, :interval
    add_column :orders, :number, :string
    change_column_default :orders, :status, from: "new", to: "it's open"
    change_column_null :orders, :paid, false, false
    add_index :orders, :number, unique: true, where: "number IS NOT NULL"
    add_index :orders, %i[status due], order: { due: :desc }, opclass: { status: :varchar_pattern_ops }
    add_check_constraint :orders, "total >= 0", name: "orders_total"
    reversible { |direction| direction.up { change_column :orders, :quantity, :bigint } }
  end
end

class Customer < ActiveRecord::Base
  has_many :orders
end

class Order < ActiveRecord::Base
  belongs_to :customer
  attribute :wait, :interval
end

def migrate(direction, version = nil)
  migrations = [CreateShop.new("CreateShop", 1), ChangeOrders.new("ChangeOrders", 2)]
  ActiveRecord::Migrator.new(direction, migrations, ActiveRecord::SchemaMigration, version).migrate
  [Customer, Order].each(&:reset_column_information)
end

ActiveRecord::Migration.verbose = false
ActiveRecord::Base.establish_connection(adapter: "postgresql", database: ENV.fetch("PGDATABASE"))
db = ActiveRecord::Base.connection

migrate(:up, 1)
ada = Customer.create!(email: "Ada@example.org", tags: %w[a b], last_ip: "192.0.2.1")
db.execute("INSERT INTO orders (customer_id, total, amount) VALUES ('#{ada.id}', 19.99, 3)")
migrate(:up)
expect [3, BigDecimal("19.99"), "new"], Order.pick(:quantity, :total, :status)
expect ["it's open", -1, Date.new(2030, 1, 1)], Order.new.values_at(:status, :quantity, :due)
expect [{ "theme" => "dark" }, IPAddr.new("192.0.2.1")], ada.reload.values_at(:settings, :last_ip)

Order.insert_all!((1..3).map { |i| { customer_id: ada.id, total: i, number: "N#{i}", wait: i.days + 90.minutes } })
Order.upsert_all([{ customer_id: ada.id, total: 10, number: "N1" }], unique_by: :index_orders_on_number)
expect 2.days + 90.minutes, Order.find_by!(number: "N2").wait
expect({ "it's open" => 15, "new" => BigDecimal("19.99") }, Order.group(:status).sum(:total))
expect [4], Customer.eager_load(:orders).where("? = ANY (tags)", "b").limit(1).map { |c| c.orders.size }
expect 1, Customer.where("settings @> ?", { theme: "dark" }.to_json).count
expect 4, Order.find_each(batch_size: 3).count

Order.transaction do
  order = Order.lock.find_by!(number: "N3")
  order.update!(paid: true)
  refused(ActiveRecord::RecordNotUnique) do
    Order.transaction(requires_new: true) { Customer.create!(email: "ADA@example.org") }
  end
  Order.transaction(requires_new: true) do
    Order.delete_all
    raise ActiveRecord::Rollback
  end
end
expect [["N3", 1]], Order.where(paid: true).pluck(:number, :lock_version)
refused(ActiveRecord::InvalidForeignKey) { Order.create!(customer_id: SecureRandom.uuid) }
refused(ActiveRecord::StatementInvalid) { Order.update_all(total: -1) }

expect %w[id public.orders_id_seq], db.pk_and_sequence_for("orders").map(&:to_s)
db.reset_pk_sequence!("orders")
expect Order.maximum(:id) + 1, ada.orders.create!.id

# PostgreSQL also lists its built-in language plpgsql as an extension.
dump = schema
expect <<~SCHEMA, dump[/^ActiveRecord.*/m].gsub(/^ *(#.*|enable_extension "plpgsql")?\n/, "")
  ActiveRecord::Schema.define(version: 2) do
    enable_extension "pgcrypto"
    create_table "customers", id: :uuid, default: -> { "gen_random_uuid()" }, comment: "People who order", force: :cascade do |t|
      t.string "email", limit: 80, null: false, comment: "Login name"
      t.string "tags", default: [], array: true
      t.jsonb "settings", default: {"theme"=>"dark"}, null: false
      t.inet "last_ip"
      t.datetime "created_at", precision: 6, null: false
      t.datetime "updated_at", precision: 6, null: false
      t.index "lower((email)::text)", name: "customers_email", unique: true
      t.index ["settings"], name: "index_customers_on_settings", using: :gin
    end
    create_table "orders", force: :cascade do |t|
      t.uuid "customer_id", null: false
      t.decimal "total", precision: 8, scale: 2, default: "0.0"
      t.bigint "quantity", default: -1
      t.string "status", default: "it's open"
      t.boolean "paid", default: false, null: false
      t.date "due", default: "2030-01-01"
      t.datetime "placed_at", default: -> { "CURRENT_TIMESTAMP" }
      t.integer "lock_version", default: 0, null: false
      t.interval "wait"
      t.string "number"
      t.index ["customer_id"], name: "index_orders_on_customer_id"
      t.index ["number"], name: "index_orders_on_number", unique: true, where: "(number IS NOT NULL)"
      t.index ["status", "due"], name: "index_orders_on_status_and_due", order: { due: :desc }, opclass: { status: :varchar_pattern_ops }
      t.check_constraint "total >= (0)::numeric", name: "orders_total"
    end
    add_foreign_key "orders", "customers", on_delete: :cascade
  end
SCHEMA

# The dump recreates the schema, as db:schema:load does.
migrate(:down, 0)
expect %w[ar_internal_metadata schema_migrations], db.tables.sort
eval(dump)
expect dump, schema
