create table if not exists items (
    id uuid primary key,
    name varchar(100),
    created varchar(40),
    lot bigint
);
