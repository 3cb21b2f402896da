-- Keeps the orders of a MySQL database, with their customers, up to date in an Iceberg table. See README.md.

SET 'pipeline.name' = 'orders';
SET 'execution.checkpointing.interval' = '2 s';

CREATE TABLE customers (id INT PRIMARY KEY NOT ENFORCED, name STRING, country STRING) WITH (
  'connector' = 'mysql-cdc', 'hostname' = '127.0.0.1', 'port' = '13306', 'username' = 'flink',
  'password' = '${file:/tmp/shop-password}', 'database-name' = 'shop', 'table-name' = 'customers'
);

CREATE TABLE orders (id BIGINT PRIMARY KEY NOT ENFORCED, customer INT, amount DECIMAL(10, 2), placed DATE) WITH (
  'connector' = 'mysql-cdc', 'hostname' = '127.0.0.1', 'port' = '13306', 'username' = 'flink',
  'password' = '${file:/tmp/shop-password}', 'database-name' = 'shop', 'table-name' = 'orders'
);

CREATE CATALOG lake WITH ('type' = 'iceberg', 'catalog-type' = 'rest', 'uri' = 'http://127.0.0.1:18181');
CREATE DATABASE IF NOT EXISTS lake.shop;

CREATE TABLE IF NOT EXISTS lake.shop.sales (
  id BIGINT PRIMARY KEY NOT ENFORCED, name STRING, country STRING, amount DECIMAL(10, 2), placed DATE
) PARTITIONED BY (month(placed));

INSERT INTO lake.shop.sales
SELECT o.id, c.name, c.country, o.amount, o.placed
FROM orders AS o JOIN customers AS c ON c.id = o.customer;
