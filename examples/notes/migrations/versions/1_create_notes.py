from alembic import op

revision = "1"
down_revision = None


def upgrade():
    op.execute("create table notes (id bigserial primary key, body text not null)")
