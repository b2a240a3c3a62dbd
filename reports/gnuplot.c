/*
 * Draws plots with gnuplot. Each plot's script NAME.gp and data NAME.dat stay in the folder, so that anyone can draw it
 * again. The SVG goes into the page with its colours mapped to the page's, so that it follows light and dark.
 *
 * gnuplot runs in a process group of its own, and is killed if it takes too long. A script can start programs, so
 * nothing from a run reaches it except numbers, checked colours and names cut down to harmless characters.
 */
#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "reports/internal.h"

#define TIMEOUT_MS_USUAL 10000u
#define SVG_BYTES_MAX ((size_t)1 << 20) /* far above what SCATTER_POINTS_MAX can need */
#define NAME_BYTES_MAX 60u

double plot_ms(struct plot *p, uint64_t ns) {
    if (ns == 0) ns = 1; /* a logarithmic axis has no zero */
    if (p->least_ns == 0 || ns < p->least_ns) p->least_ns = ns;
    if (ns > p->most_ns) p->most_ns = ns;
    return (double)ns / (double)NS_PER_MS;
}

const char *plot_name(const char *name) {
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-. /:=+";
    struct buffer out = {0};
    for (size_t i = 0; i < NAME_BYTES_MAX && name[i]; i++)
        buffer_printf(&out, "%c", strchr(plain, name[i]) ? name[i] : '?');
    return text_finish(&out);
}

void plot_curve(struct plot *p, const char *curve) {
    buffer_printf(&p->curves, "%s%s", p->curves.size ? ", \\\n     " : "plot ", curve);
}

void plot_shade(struct plot *p, double from_s, double to_s, const char *colour, double opacity) {
    buffer_printf(&p->settings,
                  "set object rect from first %.9f, graph 0 to first %.9f, graph 1 fc rgb \"%s\" "
                  "fs transparent solid %.3f noborder behind\n",
                  from_s, to_s, colour, opacity);
}

/* One pixel at least: also the shortest fault is seen. */
static double hair(const struct view *v) {
    return seconds(shown_ns(v)) / (CHART_RIGHT - CHART_LEFT);
}

/* Pixel by pixel, so that thousands of faults give few shades. Of faults at once, the later one shows. */
static void shade_faults(struct plot *p, const struct view *v) {
    enum { PIXELS = CHART_RIGHT - CHART_LEFT };
    const char *colours[PIXELS + 1] = {0}; /* the last: none */
    double left = seconds(v->shown.start_ns);
    for (uint32_t i = 0; i < v->h->faults_count; i++) {
        const struct fault_record *f = &v->h->faults[i];
        double to = (seconds(fault_end_ns(f, v->end_ns)) - left) / hair(v);
        for (double at = fmax(0, seconds(f->start_ns) - left) / hair(v); at < PIXELS && floor(at) <= to; at++)
            colours[(size_t)at] = fault_colour(v->h, f);
    }
    for (size_t from = 0, to; from < PIXELS; from = to) {
        for (to = from + 1; to < PIXELS && colours[to] == colours[from];) to++;
        if (colours[from])
            plot_shade(p, left + (double)from * hair(v), left + (double)to * hair(v), colours[from], 0.16);
    }
}

void plot_time_axis(struct plot *p, const struct view *v) {
    uint64_t step = nice_step(shown_ns(v), CHART_TICKS_MAX), first = (v->shown.start_ns + step - 1) / step * step;
    p->when = v->shown;
    buffer_printf(&p->settings, "set xrange [%.9f:%.9f]\nset xtics (", seconds(v->shown.start_ns),
                  seconds(v->shown.end_ns));
    for (uint64_t t = first; t <= v->shown.end_ns; t += step) {
        buffer_printf(&p->settings, "%s\"%s\" %.9f", t > first ? ", " : "", time_label(t, step), seconds(t));
        if (t > UINT64_MAX - step) break;
    }
    buffer_printf(&p->settings, ")\n");
    shade_faults(p, v);
    for (uint32_t i = 0; i < v->bands_count; i++)
        plot_shade(p, seconds(v->bands[i].start_ns), seconds(v->bands[i].end_ns) + hair(v), palette_light("late"), 0.3);
    const char *red = palette_light("bad");
    for (uint32_t i = 0; i < v->marks_count; i++)
        buffer_printf(&p->settings,
                      "set object rect from first %.9f, graph 0 to first %.9f, graph 1 fc rgb \"%s\" "
                      "fs transparent solid 0.10 border lc rgb \"%s\" front\n",
                      seconds(v->marks[i].start_ns) - hair(v), seconds(v->marks[i].end_ns) + hair(v), red, red);
}

/* From 1-2-5 to 1-2-5, with a label at each decade, or at each 1-2-5 where the range is short. */
void plot_latency_axis(struct plot *p, char axis) {
    uint64_t decade = 1, high = nice_step(p->most_ns, 1), next;
    while (p->least_ns / 10 >= decade) decade *= 10;
    uint64_t low = p->least_ns / 5 >= decade ? 5 * decade : p->least_ns / 2 >= decade ? 2 * decade : decade;
    if (high <= low) high = low > UINT64_MAX / 10 ? UINT64_MAX : low * 10;
    bool fine = high / low < 200;
    buffer_printf(&p->settings, "set logscale %c\nset %crange [%.9g:%.9g]\nset %ctics (", axis, axis,
                  (double)low / 1.4e6, (double)high * 1.4e-6, axis);
    for (uint64_t at = fine || low == decade ? low : 10 * decade, first = at; at <= high; at = next) {
        struct time_unit unit = time_unit_of(at);
        buffer_printf(&p->settings, "%s\"%.0f %s\" %.9g", at > first ? ", " : "", (double)at / (double)unit.ns,
                      unit.name, (double)at / (double)NS_PER_MS);
        next = fine ? nice_step(at + 1, 1) : at * 10;
        if (next <= at) break; /* beyond 64 bits */
    }
    buffer_printf(&p->settings, ")\n");
}

/* "rgb(47, 111, 183)" becomes "var(--ok)" when the palette has it. Returns how many bytes of line it was, or 0. */
static size_t colour_take(const char *line, struct buffer *out) {
    unsigned r, g, b;
    int size = 0;
    if (sscanf(line, "rgb(%3u ,%3u ,%3u )%n", &r, &g, &b, &size) < 3 || size == 0) return 0;
    for (size_t i = 0; i < palette_count; i++) {
        unsigned colour = (unsigned)strtoul(palette[i].light + 1, NULL, 16);
        if (colour != (r << 16 | g << 8 | b)) continue;
        buffer_printf(out, "var(--%s)", palette[i].name);
        return (size_t)size;
    }
    buffer_printf(out, "#%02x%02x%02x", r & 0xFF, g & 0xFF, b & 0xFF);
    return (size_t)size;
}

/* One line of gnuplot's SVG: colours mapped, the ids of its point shapes made unique to this plot, its titles (which
 * would show as tooltips) dropped. */
static void line_adopt(struct buffer *out, const char *line, const char *name) {
    static const char shape[] = "gpPt", group[] = "<g id=";
    if (strncmp(line, group, strlen(group)) == 0) {
        buffer_printf(out, "<g>\n");
        return;
    }
    while (*line) {
        size_t taken = strncmp(line, "rgb(", 4) == 0 ? colour_take(line, out) : 0;
        if (taken == 0 && strncmp(line, shape, strlen(shape)) == 0) {
            buffer_printf(out, "%s-", name);
            taken = strlen(shape);
        }
        if (taken == 0) buffer_append(out, line, taken = 1);
        line += taken;
    }
    buffer_printf(out, "\n");
}

static int svg_adopt(struct buffer *out, struct buffer *svg, const struct plot *plot) {
    char *rest = strstr((char *)svg->data, "<g id=\"gnuplot_canvas\">");
    if (svg->size > SVG_BYTES_MAX || !rest || !strstr(rest, "</svg>")) return -1;
    buffer_printf(out, "<svg class=\"plot%s\" viewBox=\"0 0 %d %d\" role=img aria-label=\"%s\"",
                  plot->over_time ? " time" : "", plot->width, plot->height, plot->name);
    if (plot->over_time)
        buffer_printf(out, " data-end=\"%.9f\" data-start=\"%.9f\" data-bottom=\"%d\"", seconds(plot->when.end_ns),
                      seconds(plot->when.start_ns), plot->height - 26);
    buffer_printf(out, ">\n");
    for (char *line; (line = strsep(&rest, "\n"));) {
        line += strspn(line, " \t");
        bool background = strncmp(line, "<rect x=\"0\" y=\"0\"", 17) == 0;
        if (*line && !background) line_adopt(out, line, plot->name);
    }
    return 0;
}

extern char **environ;

static int spawn_gnuplot(const char *folder, const char *script, int complaints, pid_t *pid) {
    posix_spawn_file_actions_t files;
    posix_spawnattr_t how;
    posix_spawn_file_actions_init(&files);
    posix_spawnattr_init(&how);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    posix_spawn_file_actions_adddup2(&files, complaints, STDERR_FILENO);
    posix_spawn_file_actions_addchdir_np(&files, folder);
    sigset_t none, usual;
    sigemptyset(&none);
    sigfillset(&usual);
    sigdelset(&usual, SIGKILL);
    sigdelset(&usual, SIGSTOP);
    posix_spawnattr_setsigmask(&how, &none);
    posix_spawnattr_setsigdefault(&how, &usual);
    posix_spawnattr_setpgroup(&how, 0);
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    char *const arguments[] = {"gnuplot", "-d", (char *)(uintptr_t)script, NULL};
    int failed = posix_spawnp(pid, "gnuplot", &files, &how, arguments, environ);
    posix_spawnattr_destroy(&how);
    posix_spawn_file_actions_destroy(&files);
    return failed;
}

/* Waits for the child; false when the time was up and it had to be killed. */
static bool wait_until(pid_t pid, uint64_t timeout_ms, int *status) {
    uint64_t deadline_ns = monotonic_ns() + timeout_ms * NS_PER_MS;
    for (;;) {
        pid_t ended = waitpid(pid, status, WNOHANG);
        if (ended == pid) return true;
        if (ended < 0 && errno == ECHILD) { /* someone ignores SIGCHLD: the plot itself will tell how it went */
            *status = 0;
            return true;
        }
        if (monotonic_ns() >= deadline_ns) break;
        nanosleep(&(struct timespec){.tv_nsec = 2 * (long)NS_PER_MS}, NULL);
    }
    kill(-pid, SIGKILL);
    while (waitpid(pid, status, 0) < 0 && errno == EINTR) continue;
    return false;
}

/* The first line gnuplot complained in that says something; it puts the place of the error on lines before it. */
static void first_complaint(int complaints, char *line, size_t line_size) {
    char text[2048];
    ssize_t n = pread(complaints, text, sizeof text - 1, 0);
    text[n > 0 ? n : 0] = 0;
    line[0] = 0;
    for (char *rest = text, *at; (at = strsep(&rest, "\n"));) {
        at += strspn(at, " \t^");
        if (*at == 0) continue;
        snprintf(line, line_size, "%s", at);
        if (strstr(at, "line ")) break;
    }
}

int gnuplot_run(const char *folder, const char *script, uint64_t timeout_ms, struct error *e) {
    int complaints = memfd_create("gnuplot", MFD_CLOEXEC);
    if (complaints < 0) return error_set(e, "cannot run gnuplot: %s", strerror(errno));
    pid_t pid;
    int status = 0, result = 0;
    int failed = spawn_gnuplot(folder, script, complaints, &pid);
    bool in_time = failed || wait_until(pid, timeout_ms, &status);
    /* 127: the child found nothing to execute, which not every system can tell its parent in time. */
    if (failed == ENOENT || (!failed && in_time && WIFEXITED(status) && WEXITSTATUS(status) == 127)) {
        result = error_set(e, "gnuplot is not installed (apt-get install gnuplot-nox)");
    } else if (failed) {
        result = error_set(e, "cannot run gnuplot: %s", strerror(failed));
    } else if (!in_time) {
        result = error_set(e, "gnuplot took longer than %.1f s on %s and was killed", (double)timeout_ms / 1e3, script);
    } else if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
        char line[256];
        first_complaint(complaints, line, sizeof line);
        result = error_set(e, "gnuplot failed on %s: %s", script, text_or(line, "it printed no message"));
    }
    close(complaints);
    return result;
}

static void script_print(struct buffer *out, const struct plot *p) {
    const char *name = p->name, *line = palette_light("line"), *muted = palette_light("muted");
    double left = (double)CHART_LEFT / CHART_WIDTH, right = (double)CHART_RIGHT / CHART_WIDTH, edge = 26.0 / p->height;
    buffer_printf(out,
                  "# Draws %s.svg from %s.dat: run `gnuplot %s.gp` in this folder.\n"
                  "set term svg size %d,%d fixed background \"white\" font \"sans-serif,12\" noenhanced name \"%s\"\n"
                  "set encoding utf8\nset output \"%s.svg\"\n"
                  "set lmargin at screen %.6f\nset rmargin at screen %.6f\n"
                  "set tmargin at screen %.6f\nset bmargin at screen %.6f\n"
                  "set border 1 lc rgb \"%s\"\nset tics scale 0 textcolor rgb \"%s\"\n"
                  "set grid xtics ytics lt 1 lw 0.8 lc rgb \"%s\"\n"
                  "set key at screen %.6f, screen 0.985 right top horizontal Left reverse samplen 1.2 width 1 "
                  "textcolor rgb \"%s\"\n",
                  name, name, name, p->width, p->height, name, name, left, right, 1 - edge, edge, line, muted, line,
                  right, muted);
    buffer_append(out, p->settings.data, p->settings.size);
    buffer_append(out, p->curves.data, p->curves.size);
    buffer_append(out, "\n", 1);
    if (p->png)
        buffer_printf(
            out,
            "set term pngcairo size %d,%d font \"sans,18\" linewidth 2 noenhanced\nset output \"%s.png\"\nreplot\n",
            2 * p->width, 2 * p->height, name);
}

void plot_free(struct plot *p) {
    buffer_free(&p->settings);
    buffer_free(&p->curves);
    buffer_free(&p->data);
}

int plot_draw(const char *folder, uint64_t timeout_ms, struct plot *p, struct buffer *out, struct error *e) {
    const char *path = text_printf("%s/%s", folder, p->name), *svg_path = text_printf("%s.svg", path);
    struct buffer script = {0}, svg = {0};
    if (p->width == 0) p->width = CHART_WIDTH;
    script_print(&script, p);
    unlink(svg_path); /* a plot of an earlier report must not pass for this one */
    int result = file_replace(text_printf("%s.gp", path), &script, e);
    if (result == 0) result = file_replace(text_printf("%s.dat", path), &p->data, e);
    if (result == 0)
        result = gnuplot_run(folder, text_printf("%s.gp", p->name), timeout_ms ? timeout_ms : TIMEOUT_MS_USUAL, e);
    if (result == 0 && (file_read(svg_path, SVG_BYTES_MAX, &svg) || svg_adopt(out, &svg, p)))
        result = error_set(e, "gnuplot left no usable %s", svg_path);
    buffer_free(&script);
    buffer_free(&svg);
    plot_free(p);
    return result;
}

void plot_print(struct buffer *out, const struct buffer *svg, const char *title, const struct error *why) {
    buffer_printf(out, *title ? "<div class=chart><h3>%s</h3>" : "<div class=chart>%s", title);
    buffer_append(out, svg->data, svg->size);
    if (svg->size == 0)
        buffer_printf(out, "<p class=missing>This plot could not be drawn: %s.</p>",
                      html(text_or(why->text, "there is nothing to plot")));
    buffer_printf(out, "</div>\n");
}

void plot_show(struct buffer *page, const char *folder, struct plot *p, const char *title, struct error *why) {
    struct buffer svg = {0};
    if (p->curves.size) plot_draw(folder, 0, p, &svg, why);
    plot_print(page, &svg, title, why);
    plot_free(p);
    buffer_free(&svg);
}
