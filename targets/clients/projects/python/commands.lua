-- `here` is the directory of this file. With a virtual environment, replace "python3" with here .. "/venv/bin/python".
-- Without -B, the first run would write bytecode files, and so differ from its replay.
local function client(here) return { "python3", "-B", here .. "/client.py" } end
local function server(here, address) return { "python3", here .. "/server.py", address } end
