/* Reads the table node_metrics for plots. */
#include "base/json.h"
#include "history/rundb/internal.h"
#include "history/rundb/metrics.h"

/* SQLite takes time_ns from the row with the maximum. The start of a gap is a group of its own, so that it is kept. */
static const char points_sql[] =
    "WITH shown AS (SELECT * FROM node_metrics"
    "    WHERE run_id = (SELECT id FROM runs WHERE run = ?1) AND time_ns BETWEEN ?2 AND ?3),"
    "  lines AS (SELECT count(*) AS points FROM shown GROUP BY series, node),"
    "  bins AS (SELECT 1 + (sum(points) > ?4) * (?3 - ?2) / ?4 * count(*) AS width_ns FROM lines)"
    " SELECT series, node + 1, time_ns / 1e9, max(value), width_ns FROM bins, shown"
    " GROUP BY series, node, time_ns / width_ns, value IS NULL ORDER BY 1, 2, 3";

json_t *rundb_metrics_json(struct rundb *s, const char *run, uint64_t from_ns, uint64_t to_ns, uint32_t points_max) {
    sqlite3_stmt *row = nullptr;
    if (sqlite3_prepare_v2(s->db, points_sql, -1, &row, nullptr)) return nullptr; /* earlier releases lack the table */
    sqlite3_bind_text(row, 1, run, -1, SQLITE_STATIC);
    sqlite3_bind_int64(row, 2, (int64_t)from_ns);
    sqlite3_bind_int64(row, 3, (int64_t)to_ns);
    sqlite3_bind_int64(row, 4, points_max);

    json_t *points = json_array();
    uint64_t width_ns = 0;
    int step;
    while ((step = sqlite3_step(row)) == SQLITE_ROW) {
        json_t *series = json_text((const char *)sqlite3_column_text(row, 0));
        json_t *value = sqlite3_column_type(row, 3) == SQLITE_NULL ? nullptr : json_real(sqlite3_column_double(row, 3));
        json_array_append_new(points, json_pack("[o i f o]", series, sqlite3_column_int(row, 1),
                                                sqlite3_column_double(row, 2), value ? value : json_false()));
        width_ns = (uint64_t)sqlite3_column_int64(row, 4);
    }
    sqlite3_finalize(row);

    if (step == SQLITE_DONE && json_array_size(points))
        return json_pack("{so so*}", "points", points, "width",
                         width_ns > 1 ? json_real(ns_to_seconds(width_ns)) : nullptr);
    json_decref(points);
    return nullptr;
}
