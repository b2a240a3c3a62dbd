// The server of cas.c in Rust, without its bug. Usage: cas ADDRESS
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

struct Register(i64);

impl Register {
    #[inline(never)]
    fn compare_and_set(&mut self, old: i64, new: i64) -> i64 {
        let is_equal = self.0 == old;
        if is_equal {
            self.0 = new;
        }
        is_equal as i64
    }

    #[inline(never)]
    fn clear(&mut self) -> i64 {
        std::mem::replace(&mut self.0, -1)
    }
}

fn serve(mut client: TcpStream, register: &Mutex<Register>) -> Option<()> {
    for line in BufReader::new(client.try_clone().ok()?).lines() {
        let line = line.ok()?;
        let numbers: Vec<i64> = line.split(' ').filter_map(|word| word.parse().ok()).collect();
        let mut register = register.lock().ok()?;
        let answer = match line.chars().next()? {
            'w' => std::mem::replace(&mut register.0, numbers[0]),
            'c' => register.compare_and_set(numbers[0], numbers[1]),
            'x' => register.clear(),
            _ => register.0,
        };
        drop(register);
        client.write_all(format!("{}\n", answer).as_bytes()).ok()?;
    }
    Some(())
}

fn main() {
    let address = std::env::args().nth(1).expect("an address");
    let register = Arc::new(Mutex::new(Register(-1)));
    for client in TcpListener::bind((address.as_str(), 7000)).expect("a free port").incoming().flatten() {
        let register = register.clone();
        std::thread::spawn(move || serve(client, &register));
    }
}
