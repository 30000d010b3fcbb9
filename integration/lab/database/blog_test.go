package database

import (
	"context"
	"database/sql"
	"strings"
)

// blogSchema is the part of WordPress's tables that posts and comments change. The table t has the comments.
const blogSchema = `CREATE DATABASE wordpress; CREATE USER shop IDENTIFIED BY 'shop'; GRANT ALL ON wordpress.* TO shop; USE wordpress;
CREATE TABLE posts (id BIGINT PRIMARY KEY AUTO_INCREMENT, content LONGTEXT NOT NULL, guid VARCHAR(255) NOT NULL DEFAULT '', comments BIGINT NOT NULL DEFAULT 0, KEY (guid));
CREATE TABLE t (id BIGINT PRIMARY KEY AUTO_INCREMENT, n INT NOT NULL, post BIGINT NOT NULL, KEY (post));
INSERT INTO posts (content) VALUES ('Hello world')`

// commentsPerPost is small, so that later comments seldom overwrite a wrong count.
const commentsPerPost = 4

// comment writes comment n as WordPress does, in single statements: it inserts, counts, and stores the count in the post.
// Now and then it adds a post.
func comment(ctx context.Context, db *sql.DB, n int) error {
	var post, count int
	if err := db.QueryRowContext(ctx, "SELECT MAX(id) FROM posts").Scan(&post); err != nil {
		return err
	}
	if _, err := db.ExecContext(ctx, "INSERT INTO t (n, post) VALUES (?, ?)", n, post); err != nil {
		return err
	}
	if err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM t WHERE post = ?", post).Scan(&count); err != nil {
		return err
	}
	if _, err := db.ExecContext(ctx, "UPDATE posts SET comments = ? WHERE id = ?", count, post); err != nil {
		return err
	}
	if n%commentsPerPost != 0 {
		return nil
	}
	return publish(ctx, db, n)
}

func publish(ctx context.Context, db *sql.DB, n int) error {
	result, err := db.ExecContext(ctx, "INSERT INTO posts (content) VALUES (?)", strings.Repeat("word ", n%50))
	if err != nil {
		return err
	}
	post, err := result.LastInsertId()
	if err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, "UPDATE posts SET guid = CONCAT('/p/', id) WHERE id = ?", post)
	return err
}
