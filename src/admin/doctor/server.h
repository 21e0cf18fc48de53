/*
 * The questions that --doctor asks one server.
 */
#ifndef REDISLOCK_ADMIN_DOCTOR_SERVER_H
#define REDISLOCK_ADMIN_DOCTOR_SERVER_H

#include "admin/doctor/report.h"
#include "redis/server.h"

/* Checks the connection, the login and the latency. Does not print a failure; see server_why. */
enum failure doctor_server_connect(const struct doctor *doctor, struct server *server);

/* Returns true if this node of a cluster does not serve `key`, for example because it is a replica. */
bool doctor_server_refuses_key(const struct doctor *doctor, struct server *server, const char *key);

/* Sends one command, which ends with NULL. Returns NULL if it is refused or there is no answer. */
const struct reply *doctor_server_ask(const struct doctor *doctor, struct server *server,
                                      const char *const *words);

/* Checks the role and the settings of the server at `url`, the user and the encryption. */
void doctor_server_examine(struct doctor *doctor, struct server *server, const struct url *url);

/*
 * Warns if a second connection, without the login and the client certificate of `settings`, can
 * read `key`, or if another port may allow this. `server` was opened with `settings`, and would
 * store the lock with this key.
 */
void doctor_server_examine_access(const struct doctor *doctor, struct server *server,
                                  const struct server_settings *settings, const char *key);

/*
 * Compares the clocks. Returns false if scripts cannot read that of the server. `key` is not
 * changed; it must be the key of a lock that this server would store.
 */
bool doctor_server_examine_clock(const struct doctor *doctor, struct server *server,
                                 const char *key);

#endif
