/* harrow demo: runs the embedded script harness/cli/demo.sh. */
#include "harness/cli/cli.h"

#include <errno.h>
#include <stdlib.h>

#include "base/embedded.h"

int command_demo(struct cli *c) {
    char self[4096];
    if (realpath("/proc/self/exe", self))
        execlp("bash", "bash", "-c", embedded_find("harness/cli/demo.sh")->text, "demo", self, cli_rundb_path(c), NULL);
    return cli_usage(c, "cannot start bash: %s", strerror(errno));
}
