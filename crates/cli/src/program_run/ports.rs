//! Gives each instance the ports of its own server, of the supporting programs and of the HTTP endpoint.

use std::collections::BTreeMap;
use std::io;

use collections::SortedMap;
use gateway::Services;
use scenario::{External, Life, Program, Scenario};

use super::files::export;

const DEFAULT_BODY: &str = r#"{"id": {id}}"#;
/// Each instance with HTTP inputs takes its ids from one of this many ranges. All ids fit into a signed 32-bit integer.
const ID_RANGES: u32 = 20_000;
const IDS_PER_RANGE: u32 = 100_000;

pub struct Ports {
    pub services: Services,
    /// The name and the port of each supporting program, by its host.
    supporting: SortedMap<String, (String, u16)>,
    next_id_range: u32,
}

impl Ports {
    /// `run` decides the ids of HTTP inputs. It must differ between runs that share a database, or a service would take
    /// new inputs for retries.
    pub fn new(scenario: &Scenario, is_simulated: bool, run: &str) -> io::Result<Self> {
        let mut services = Services::new(is_simulated);
        let mut supporting = SortedMap::new();
        for program in scenario.programs.iter().filter(|program| program.life == Life::Supporting) {
            for host in program.hosts() {
                let port = services.add_supporting(&host)?;
                supporting.insert(host, (program.name.value.clone(), port));
            }
        }

        let next_id_range = run.bytes().fold(0, |sum, byte| (sum * 31 + u32::from(byte)) % ID_RANGES);
        Ok(Self { services, supporting, next_id_range })
    }

    /// Opens what an instance needs, and adds the addresses to its environment.
    pub fn connect(&mut self, program: &Program, host: &str, env: &mut BTreeMap<String, String>) -> io::Result<()> {
        for (server, (name, own_port)) in &self.supporting {
            let port = self.services.route_to_supporting(host, server)?;
            let variable = format!("WAVETANK_PORT_{}", name.to_uppercase().replace(['-', '.'], "_"));
            export(env, &variable, &format!("{{port:{name}}}"), &port.to_string());
            if server == host {
                export(env, "WAVETANK_PORT", "{port}", &own_port.to_string());
            }
        }

        if program.calls_endpoint() {
            let port = self.services.route_to_endpoint(host, program.effects.clone())?;
            export(env, "WAVETANK_ENDPOINT", "{endpoint}", &format!("http://127.0.0.1:{port}"));
        }

        if program.life != Life::Supporting {
            export(env, "WAVETANK_PORT", "{port}", &self.services.add_server(host)?.to_string());
        }

        if let Some(External { http: Some(path), body, .. }) = &program.inputs {
            let first_id = self.next_id_range * IDS_PER_RANGE;
            self.next_id_range += 1;
            let body = body.as_deref().unwrap_or(DEFAULT_BODY);
            self.services.add_driver(host, path, body, first_id..first_id + IDS_PER_RANGE);
        }
        Ok(())
    }
}
